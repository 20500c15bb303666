package s3

import (
	"errors"
	"strings"

	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// Scheme begins the address of a bucket.
const Scheme = "s3://"

// ParseURL splits s3://BUCKET/PREFIX. The prefix is taken as written, without escapes, and may be empty. It gets no
// slash at its end, because key.prefix needs none.
func ParseURL(url string) (bucket, prefix string, err error) {
	rest, ok := strings.CutPrefix(url, Scheme)
	bucket, prefix, _ = strings.Cut(rest, "/")
	if !ok || s3utils.CheckValidBucketName(bucket) != nil || strings.Contains(bucket, ":") { // it may hold a secret
		return "", "", errors.New("the address of a bucket has the form s3://BUCKET/PREFIX, where BUCKET has 3 to 63 " +
			"letters, digits, dots and hyphens; an endpoint and credentials belong in the settings")
	}
	return bucket, prefix, nil
}
