// Package observe tests spans, metrics and the debug page on remote stores and clusters. It has no other code.
package observe
