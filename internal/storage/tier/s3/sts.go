package s3

import (
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws/retry"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/smithy-go"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"tidemark/internal/base/network"
)

// transientSTSCodes are the errors of STS, other than throttling, that another attempt may fix although their status
// is 4xx. STS also returns InvalidIdentityToken while it cannot get the keys of the identity provider.
var transientSTSCodes = []string{"ExpiredToken", "ExpiredTokenException", "RequestExpired", "RequestTimeout",
	"IDPCommunicationError", "InvalidIdentityToken"}

// stsError returns the error for a response of STS, which is a setup error if another attempt would fail too.
func stsError(operation string, status int, code string) error {
	err := fmt.Errorf("STS %s: %.60s", operation, cmp.Or(code, fmt.Sprint("status ", status)))
	_, throttled := retry.DefaultThrottleErrorCodes[code]
	if status/100 != 4 || status == http.StatusTooManyRequests || status == http.StatusRequestTimeout || throttled ||
		slices.Contains(transientSTSCodes, code) {
		return err
	}
	return setupError{fmt.Errorf("%w; check the role's ARN, its trust policy, and the caller's credentials", err)}
}

// serviceError reduces the error of an AWS service to its code, because its message may quote a token.
func serviceError(err error) error {
	var call *smithy.OperationError
	for inner := err; errors.As(inner, &call); {
		inner = call.Err
	}
	rejected, ok := errors.AsType[smithy.APIError](err)
	if !ok || call == nil {
		return err
	}
	if response, ok := errors.AsType[*awshttp.ResponseError](call); ok && call.ServiceID == sts.ServiceID {
		return stsError(call.OperationName, response.HTTPStatusCode(), rejected.ErrorCode())
	}
	return fmt.Errorf("%s %s: %s", call.ServiceID, call.OperationName, rejected.ErrorCode())
}

// fetchWebIdentity assumes the role in AWS_ROLE_ARN. Amazon's library would require that variable, which other
// providers do not.
func fetchWebIdentity(nw network.Network, endpoint string) (credentials.Value, error) {
	value, err := fetchWith(webIdentityTransport{newCredentialsTransport(nw)}, &credentials.IAM{Endpoint: endpoint})
	if errors.As(err, new(*fs.PathError)) {
		err = setupError{fmt.Errorf("correct AWS_WEB_IDENTITY_TOKEN_FILE: %w", err)}
	}
	if err != nil {
		err = fmt.Errorf("the role %q in AWS_ROLE_ARN cannot be assumed: %w", os.Getenv("AWS_ROLE_ARN"), err)
	}
	return value, err
}

// webIdentityTransport reports the errors of STS itself, because minio-go would drop the status and keep the message.
type webIdentityTransport struct{ http.RoundTripper }

func (t webIdentityTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := t.RoundTripper.RoundTrip(r)
	if err != nil || response.StatusCode < http.StatusBadRequest {
		return response, err
	}
	defer response.Body.Close()
	var body struct {
		Code string `xml:"Error>Code"`
	}
	_ = xml.NewDecoder(io.LimitReader(response.Body, maxResponseBytes)).Decode(&body) // the code is optional
	return nil, stsError("AssumeRoleWithWebIdentity", response.StatusCode, body.Code)
}
