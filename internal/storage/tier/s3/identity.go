package s3

import (
	"cmp"
	"context"
	"os"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"tidemark/internal/storage/tier"
)

// An Identity provides fresh credentials for another AWS service. It is safe for concurrent use.
type Identity struct{ ring keyring }

// NewIdentity uses the given profile, or the same sources as a store if that is empty. It sends no request. A profile
// that assumes a role is an error.
func NewIdentity(profile string) (*Identity, error) {
	sources, advice := []source{profileSource(nil, profile)}, "check the profile in ~/.aws/credentials and ~/.aws/config"
	if profile == "" {
		sources = sourcesOf(nil, tier.AnySource, cmp.Or(os.Getenv("AWS_DEFAULT_REGION"), "us-east-1"))
		profile, advice = os.Getenv("AWS_PROFILE"), "set AWS_PROFILE, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
	}
	if sources[0].name == tier.FromProfile {
		if err := checkProfileRole(profile); err != nil {
			return nil, err
		}
	}
	return &Identity{keyring{sources: sources, advice: advice}}, nil
}

// Credentials returns the current credentials, and the name of their source.
func (i *Identity) Credentials(ctx context.Context) (_ credentials.Value, origin string, _ error) {
	k, err := i.ring.get(ctx)
	return k.Value, k.origin, err
}
