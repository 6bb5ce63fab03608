// Package handover tests resp.Open with real processes that close or are killed, while go-redis clients with default
// options check each reply against a model. It has tests only.
package handover
