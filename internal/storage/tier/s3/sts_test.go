package s3

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"

	"tidemark/internal/storage/tier"
	"tidemark/test/harness/awstest"
)

const roleProfile = "[profile acme.dev]\nrole_arn = " + awstest.Role + "\n"

func TestWhichErrorsOfSTSAreSetupErrors(t *testing.T) {
	for _, c := range []struct {
		status  int
		code    string
		isSetup bool
	}{
		{403, "InvalidClientTokenId", true}, {403, "AccessDenied", true}, {400, "ValidationError", true},
		{400, "Throttling", false}, {429, "Busy", false}, {403, "ExpiredToken", false},
		{400, "ExpiredTokenException", false}, {400, "IDPCommunicationError", false},
		{400, "InvalidIdentityToken", false}, {503, "ServiceUnavailable", false},
	} {
		home := awstest.Profile{Config: roleProfile + "source_profile = base", Credentials: "[base]\nSOURCE"}.
			Install(t, acceptedKeys)
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(c.status)
			fmt.Fprintf(w, "<ErrorResponse><Error><Code>%s</Code><Message>hush</Message></Error></ErrorResponse>", c.code)
		}))
		t.Cleanup(server.Close)
		t.Setenv("AWS_ENDPOINT_URL_STS", server.URL)
		ofProfile := CheckCredentials(t.Context(), tier.S3{Bucket: "logs"})
		_, _, ofRole := NewRoleIdentity(Role{ARN: awstest.Role, SessionName: "test",
			Caller: aws.Credentials{AccessKeyID: "a", SecretAccessKey: "b"}}).Credentials(t.Context())
		t.Setenv("AWS_ROLE_ARN", awstest.Role)
		t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", home+"/token")
		for _, err := range []error{ofProfile, ofRole, CheckCredentials(t.Context(), tier.S3{Bucket: "logs"})} {
			text := fmt.Sprint(err)
			if IsSetupError(err) != c.isSetup || !strings.Contains(text, c.code) || !strings.Contains(text, awstest.Role) ||
				strings.Contains(text, "hush") || strings.Contains(text, howToSetKeys) {
				t.Errorf("%+v: setup error: %t: %v", c, IsSetupError(err), err)
			}
		}
	}
}

func TestMissingTokenFileIsASetupError(t *testing.T) {
	home := awstest.Profile{Config: roleProfile + "web_identity_token_file = HOME/missing"}.Install(t, acceptedKeys)
	for setting, file := range map[string]string{"web_identity_token_file": "",
		"AWS_WEB_IDENTITY_TOKEN_FILE": home + "/missing"} {
		t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", file)
		if err := CheckCredentials(t.Context(), tier.S3{Bucket: "logs"}); !IsSetupError(err) ||
			!strings.Contains(err.Error(), "correct "+setting) {
			t.Errorf("%s: got %v", setting, err)
		}
	}
}
