// Package releases tests a program whose record type changes in each release. It has no other code.
package releases
