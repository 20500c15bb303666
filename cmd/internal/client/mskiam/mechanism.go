package mskiam

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/aws"

	"tidemark/internal/base/await"
	"tidemark/internal/security/login"
	"tidemark/internal/storage/tier/s3"
)

// mechanism signs each login with the current credentials.
type mechanism struct {
	name       string
	identity   *s3.Identity
	retries    int
	maxBackoff time.Duration
}

// Is reports whether a mechanism comes from [New].
func Is(m sasl.Mechanism) bool {
	_, is := m.(*mechanism)
	return is
}

func (m *mechanism) credentials(ctx context.Context) (_ aws.Auth, origin string, _ error) {
	backoff := await.Backoff{Min: min(500*time.Millisecond, m.maxBackoff), Max: m.maxBackoff}
	for tries := 1; ; tries++ {
		keys, origin, err := m.identity.Credentials(ctx)
		if err == nil || tries > m.retries || !await.Sleep(ctx, backoff.Delay(tries)) {
			return aws.Auth{AccessKey: keys.AccessKeyID, SecretKey: keys.SecretAccessKey, SessionToken: keys.SessionToken,
				UserAgent: "tidemark"}, origin, err
		}
	}
}

// Name implements sasl.Mechanism.
func (m *mechanism) Name() string { return m.name }

// Authenticate implements sasl.Mechanism. Its errors count as failed authentication, so that commands show them.
func (m *mechanism) Authenticate(ctx context.Context, address string) (sasl.Session, []byte, error) {
	auth, _, err := m.credentials(ctx)
	if ctx.Err() != nil {
		return nil, nil, ctx.Err()
	}
	if err != nil {
		return nil, nil, fmt.Errorf("%w: %w", kerr.SaslAuthenticationFailed, err)
	}
	signer := auth.AsManagedStreamingIAMMechanism()
	session, message, err := signer.Authenticate(ctx, address)
	if err != nil {
		return nil, nil, fmt.Errorf("%w: %w: set AWS_REGION", kerr.SaslAuthenticationFailed, err)
	}
	if m.name == Mechanism {
		return session, message, nil
	}
	token, err := bearerToken(ctx, signer, message)
	session, message = login.BearerSession(token)
	return session, message, err
}

// bearerToken returns the token for OAUTHBEARER. It is the same signed request as a message of AWS_MSK_IAM, but has the
// form of a URL, and names the region's endpoint instead of the broker.
func bearerToken(ctx context.Context, signer sasl.Mechanism, forBroker []byte) (string, error) {
	var fields map[string]string
	if err := json.Unmarshal(forBroker, &fields); err != nil {
		return "", err
	}
	scope := strings.Split(fields["x-amz-credential"], "/") // KEY/DATE/REGION/SERVICE/aws4_request
	host := "kafka." + scope[len(scope)-3] + ".amazonaws.com"
	_, message, err := signer.Authenticate(ctx, host+":443") // this only signs, and opens no connection
	if err != nil {
		return "", err
	}
	if err := json.Unmarshal(message, &fields); err != nil {
		return "", err
	}
	query := url.Values{}
	for _, name := range []string{"Action", "User-Agent", "X-Amz-Algorithm", "X-Amz-Credential", "X-Amz-Date",
		"X-Amz-Expires", "X-Amz-Security-Token", "X-Amz-Signature", "X-Amz-SignedHeaders"} {
		if value, set := fields[strings.ToLower(name)]; set {
			query.Set(name, value)
		}
	}
	return base64.RawURLEncoding.EncodeToString([]byte("https://" + host + "/?" + query.Encode())), nil
}
