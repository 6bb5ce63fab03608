package datadir

import (
	"fmt"
	"strings"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/persist/vfs/dirview"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/bucket"
)

// A URLOpener returns the bucket at a URL. It is nil in a program that supports only directories.
type URLOpener func(url string) (persist.Bucket, error)

// IsURL reports whether the location of a bucket is a URL, as opposed to a path.
func IsURL(place string) bool { return strings.Contains(place, "://") }

func isS3(place string) bool { return strings.HasPrefix(place, "s3://") }

// IsBucket reports whether place is an S3 URL, or a directory that has the objects of a continuous backup and no store.
func IsBucket(place string) bool { return isS3(place) || dirview.IsBucket(place) }

// OpenBucket returns the bucket at a path or a URL, without accessing it. Its errors do not quote a URL, which may
// contain a secret.
func OpenBucket(place string, openURL URLOpener) (persist.Bucket, error) {
	if !IsURL(place) {
		return bucket.Dir(place), nil
	}
	if openURL == nil {
		return nil, console.UsageError("this program supports only directories; reside-s3 reads and writes s3:// URLs")
	}
	b, err := openURL(place)
	if err != nil {
		return nil, console.UsageError(err.Error())
	}
	return b, nil
}

// RejectBucket returns an error if place is the bucket of a continuous backup.
func RejectBucket(place string) error {
	if isS3(place) {
		return console.UsageError(`an s3:// URL names a continuous backup; "reside-s3 past" writes its data to a file`)
	}
	if IsBucket(place) {
		return fmt.Errorf(`%s holds a continuous backup, not a store; "reside past" writes its data to a file`, place)
	}
	return nil
}
