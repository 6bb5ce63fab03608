//go:build !amd64 || purego

package bitmap

func countVectors([]byte) (ones int64, done int) { return 0, 0 }
func andVectors(_, _ []byte) (done int)          { return 0 }
func orVectors(_, _ []byte) (done int)           { return 0 }
