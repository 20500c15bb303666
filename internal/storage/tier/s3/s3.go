// Package s3 is the store behind the S3 protocol.
package s3

import (
	"errors"

	_ "github.com/minio/minio-go/v7" // the client

	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/bucket"
)

// Open returns the store that the settings describe. It sends no request.
func Open(tier.S3) (bucket.Store, error) { return nil, errors.ErrUnsupported }
