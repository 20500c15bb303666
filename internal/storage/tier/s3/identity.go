package s3

import (
	"cmp"
	"context"
	"os"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"tidemark/internal/storage/tier"
)

// An Identity provides fresh AWS credentials for a service other than S3. The commands use it to sign in to Amazon MSK.
// It is safe for concurrent use.
type Identity struct {
	ring    keyring
	profile string
}

// NewIdentity returns the identity of the named profile. If name is empty, it uses the same sources as a store. It
// sends no request.
func NewIdentity(name string) *Identity {
	p := &profile{name: cmp.Or(name, selectedProfile()),
		region: cmp.Or(os.Getenv("AWS_DEFAULT_REGION"), "us-east-1")}
	if name != "" {
		return &Identity{profile: name, ring: keyring{sources: []source{p.source()}}}
	}
	if err := checkVariables(); err != nil {
		return &Identity{ring: keyring{local: func() (keys, error) { return keys{}, err }}}
	}
	return &Identity{ring: keyring{sources: sourcesOf(p, tier.AnySource),
		advice: "set AWS_PROFILE, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"}}
}

// A Role is assumed through STS. Only ARN and SessionName are required.
type Role struct {
	ARN, SessionName, ExternalID string
	// Region is the region of the STS endpoint. If it is empty, the global endpoint is used.
	Region string
	// Caller, if it has keys, is used to call STS. Otherwise the credentials of NewIdentity("") are.
	Caller aws.Credentials
}

// NewRoleIdentity returns an identity that gets temporary credentials by assuming a role. It does not call STS until
// the credentials are needed.
func NewRoleIdentity(role Role) *Identity {
	caller := NewIdentity("")
	options := sts.Options{Region: cmp.Or(role.Region, "aws-global"), HTTPClient: awsClient(nil), RetryMaxAttempts: 1,
		Credentials: aws.CredentialsProviderFunc(func(ctx context.Context) (aws.Credentials, error) {
			if role.Caller.HasKeys() {
				return role.Caller, nil
			}
			found, _, err := caller.Credentials(ctx)
			return found, err
		})}
	if endpoint := cmp.Or(os.Getenv("AWS_ENDPOINT_URL_STS"), os.Getenv("AWS_ENDPOINT_URL")); endpoint != "" {
		options.BaseEndpoint = &endpoint
	}
	provider := stscreds.NewAssumeRoleProvider(sts.New(options), role.ARN, func(o *stscreds.AssumeRoleOptions) {
		o.RoleSessionName = role.SessionName
		if role.ExternalID != "" {
			o.ExternalID = &role.ExternalID
		}
	})
	assume := func() (credentials.Value, error) {
		found, err := provider.Retrieve(context.Background()) // the HTTP client and the sources have timeouts
		return valueOf(found), serviceError(err)
	}
	return &Identity{ring: keyring{sources: []source{{tier.CredentialSource("the role " + role.ARN), assume}}}}
}

// Credentials returns the current credentials, and the name of their source. See [IsSetupError] for its error.
func (i *Identity) Credentials(ctx context.Context) (_ aws.Credentials, origin string, _ error) {
	k, err := i.ring.get(ctx)
	return awsCredentials(k.Value), k.origin, err
}

// Region returns the first region that is set in AWS_REGION, AWS_DEFAULT_REGION, the named profile, or the profile that
// the environment selects (by default "default"). It returns an empty string if there is none.
func (i *Identity) Region() string {
	region := cmp.Or(os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"))
	if region == "" && i.profile != "" {
		region = profileRegion(i.profile)
	}
	if region == "" {
		region = profileRegion(selectedProfile())
	}
	return region
}
