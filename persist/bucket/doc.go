// Package bucket stores a continuous backup in a directory, and verifies the backup in any [persist.Bucket].
package bucket
