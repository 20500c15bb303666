package tiers

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"tidemark/internal/broker/settings"
	"tidemark/internal/cluster/tiered/tiering"
	"tidemark/internal/config"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/bucket"
	"tidemark/internal/storage/tier/catalog"
	"tidemark/internal/storage/tier/objects"
	"tidemark/internal/storage/tier/s3"
)

// ErrCannotList means that a node would start, but lacks a permission that its tiered topics need.
var ErrCannotList = errors.New("the broker is not allowed to list its bucket")

// ErrCredentials means that a node would start, but would never get the credentials for its bucket.
var ErrCredentials = errors.New("tiered storage cannot use its bucket")

const (
	listTimeout = 5 * time.Second

	withoutListing = "remote segments are not deleted, and tiered topics accept writes only if the broker " +
		"starts within 15 minutes of a clean shutdown"
	withoutCheck = "if the log directories are not from a backup and no other cluster uses the bucket, set " +
		config.RemoteRecoveryKey + "=" + config.RecoveryLocal
)

// DryRunTasks logs the warnings of [Storage.StartTasks].
func (s *Storage) DryRunTasks(metadataDir string) {
	tiering.WarnOfCopy(tiering.Options{Recovery: s.recovery(metadataDir), DiskIdentity: s.diskIdentity(),
		LastShutdown: s.lastShutdown, FS: s.fs, Dir: metadataDir, Clock: time.Now, Logger: s.log})
}

// CheckBucket sends the request with which a broker begins to compare a tiered topic with the bucket. It returns
// [ErrCannotList] if that is denied, and logs a warning for an outage. Even without a tiered topic, it returns
// [ErrCredentials] if the credentials are misconfigured.
func (s *Storage) CheckBucket(ctx context.Context, image *metadata.Image) error {
	if s == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	names := settings.TieredTopics(image)
	if len(names) == 0 || s.config().Recovery == config.RecoveryLocal {
		return s.checkCredentials(ctx)
	}
	dir := objects.PartitionDir(tier.PartitionID{Topic: names[0], TopicID: image.Topic(names[0]).ID})
	switch _, err := s.Store.Bucket().List(ctx, bucket.Query{Prefix: s.Store.Prefix() + catalog.Dir + dir}); {
	case s3.IsSetupError(err):
		return fmt.Errorf("%w: %w", ErrCredentials, err)
	case errors.Is(err, bucket.ErrDenied), errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w (%w). Until it is, %s. Grant the permission or, %s", ErrCannotList, err, withoutListing,
			withoutCheck)
	case err != nil:
		s.log.Warn("cannot list the bucket; until that works, "+withoutListing, "error", err,
			"advice", "Fix that error or, "+withoutCheck)
	}
	return nil
}

func (s *Storage) checkCredentials(ctx context.Context) error {
	store := s.config().Store
	if store.Root != "" {
		return nil
	}
	store.S3.Network = s.network
	switch err := s3.CheckCredentials(ctx, store.S3); {
	case s3.IsSetupError(err):
		return fmt.Errorf("%w: %w", ErrCredentials, err)
	case err != nil:
		s.log.Warn("cannot get the credentials for the bucket", "error", err)
	}
	return nil
}
