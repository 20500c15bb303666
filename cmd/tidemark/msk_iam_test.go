package main

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/test/harness/awstest"
	"tidemark/test/harness/certs"
	"tidemark/test/harness/must"
	"tidemark/test/harness/scripted"
)

const (
	iamRegion = "eu-north-1"
	iamToken  = "session+token/="
)

var iamKeys = awstest.Keys{ID: "ann", Secret: "topsecret", Token: iamToken}

// validIAMLogin checks the Signature Version 4 of either mechanism, without the code that created it.
func validIAMLogin(message []byte) bool {
	var fields map[string]string
	host := "127.0.0.1"
	get := func(name string) string { return fields[strings.ToLower(name)] }
	if token, isBearer := strings.CutPrefix(string(message), "n,,\x01auth=Bearer "); isBearer {
		host = "kafka." + iamRegion + ".amazonaws.com"
		signed := must.Value(base64.RawURLEncoding.DecodeString(strings.TrimSuffix(token, "\x01\x01")))
		get = must.Value(url.ParseQuery(strings.TrimPrefix(string(signed), "https://"+host+"/?"))).Get
	} else if json.Unmarshal(message, &fields) != nil || fields["version"] != "2020_10_22" || fields["host"] != host {
		return false
	}
	date := get("X-Amz-Date")
	scope := date[:8] + "/" + iamRegion + "/kafka-cluster/aws4_request"
	query := url.Values{}
	for name, want := range map[string]string{"Action": "kafka-cluster:Connect", "X-Amz-Algorithm": "AWS4-HMAC-SHA256",
		"X-Amz-Credential": "ann/" + scope, "X-Amz-Date": date, "X-Amz-Expires": "900", "X-Amz-Security-Token": iamToken,
		"X-Amz-SignedHeaders": "host"} {
		query.Set(name, want)
		if get(name) != want {
			return false
		}
	}
	request := fmt.Appendf(nil, "GET\n/\n%s\nhost:%s\n\nhost\n%x", query.Encode(), host, sha256.Sum256(nil))
	toSign := fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", date, scope, sha256.Sum256(request))
	key := []byte("AWS4topsecret")
	for _, part := range append(strings.Split(scope, "/"), toSign) {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(part))
		key = mac.Sum(nil)
	}
	return get("X-Amz-Signature") == hex.EncodeToString(key)
}

func startMockMSK(t *testing.T) string {
	l := scripted.Listen(t)
	host, port, _ := cli.HostPort(l.Addr().String())
	return scripted.Serve(t, l, func(request kmsg.Request) kmsg.Response {
		switch r := request.(type) {
		case *kmsg.SASLHandshakeRequest:
			return &kmsg.SASLHandshakeResponse{SupportedMechanisms: []string{"AWS_MSK_IAM", "OAUTHBEARER"}}
		case *kmsg.SASLAuthenticateRequest:
			if !validIAMLogin(r.SASLAuthBytes) {
				return &kmsg.SASLAuthenticateResponse{ErrorCode: kerr.SaslAuthenticationFailed.Code,
					ErrorMessage: new("Access denied")}
			}
			if json.Valid(r.SASLAuthBytes) {
				return &kmsg.SASLAuthenticateResponse{SASLAuthBytes: []byte(`{"version":"2020_10_22","request-id":"1"}`)}
			}
		case *kmsg.MetadataRequest:
			return &kmsg.MetadataResponse{Brokers: []kmsg.MetadataResponseBroker{{Host: host, Port: int32(port)}},
				Topics: []kmsg.MetadataResponseTopic{{Topic: new("orders")}}}
		}
		return scripted.Usual(request)
	})
}

func TestIAMAuthentication(t *testing.T) {
	awstest.Isolate(t, iamKeys)
	const keys = "aws_access_key_id=ann\naws_secret_access_key=topsecret\naws_session_token=" + iamToken
	t.Setenv("AWS_CONFIG_FILE", certs.File(t, []byte("[profile role]\nrole_arn=admin")))
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", certs.File(t, []byte("[ann]\n"+keys+"\n[role]\n"+keys)))
	t.Setenv("AWS_SESSION_TOKEN", iamToken)
	address := startMockMSK(t)
	const amazon, list = "software.amazon.msk.auth.iam.", "kafka-topics --list"
	for _, login := range []string{
		"sasl.mechanism = AWS_MSK_IAM\nsasl.client.callback.handler.class = " + amazon + "IAMClientCallbackHandler\n" +
			"sasl.jaas.config = " + amazon + "IAMLoginModule",
		"sasl.mechanism=OAUTHBEARER\nsasl.login.callback.handler.class=" + amazon + "IAMOAuthBearerLoginCallbackHandler\n" +
			"sasl.client.callback.handler.class=" + amazon + "IAMOAuthBearerLoginCallbackHandler\n" +
			"sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule",
	} {
		with := func(options string) string {
			return " --bootstrap-server " + address + " --command-config " +
				certs.File(t, []byte("security.protocol=SASL_PLAINTEXT\n"+login+" required "+options+";"))
		}
		t.Setenv("AWS_REGION", "")
		t.Setenv("AWS_ACCESS_KEY_ID", "")
		expectCommand(t, list+with(`awsMaxRetries="2" awsMaxBackOffTimeMs="1"`), 1, "no credentials", "!storage.")
		t.Setenv("AWS_ACCESS_KEY_ID", "ann")
		t.Setenv("AWS_SECRET_ACCESS_KEY", "topsecret")
		expectCommand(t, list+with(""), 1, "set AWS_REGION")
		t.Setenv("AWS_REGION", iamRegion)
		expectCommand(t, list+with(""), 0, "orders", "!tidemark:")
		expectCommand(t, "kafka-console-consumer --topic orders --partition 0 --offset 0 --max-messages 0"+with(""), 0,
			"!no effect")
		for options, want := range map[string]string{"awsRoleSessionName=a": "needs awsRoleArn",
			"awsProfile=ann": "awsProfile is not supported", "awsProfileName=role": "has role_arn",
			"awsProfileName=missing": "no credentials", "awsAddDefaultProviders=false": "no source"} {
			expectCommand(t, list+with(options), 1, want)
			expectCommand(t, "log cat"+with(options), 2, want)
		}
		t.Setenv("AWS_SECRET_ACCESS_KEY", "wrong")
		expectCommand(t, "log cat"+with(""), 2, "Access denied")
		expectCommand(t, "why"+with(""), 1, "kafka-cluster:Connect")
		expectCommand(t, list+with("awsProfileName=ann awsDebugCreds=true"), 0, "orders", "credentials come from")
	}
}

// listWithIAM returns a command line with options for the login module.
func listWithIAM(t *testing.T, address, options string) string {
	return "kafka-topics --list --bootstrap-server " + address + " --command-config " + certs.File(t,
		[]byte("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=AWS_MSK_IAM\n"+
			"sasl.jaas.config=software.amazon.msk.auth.iam.IAMLoginModule required "+options+";"))
}

func TestIAMProfiles(t *testing.T) {
	address := startMockMSK(t)
	for _, p := range awstest.Profiles {
		t.Run(p.Name, func(t *testing.T) {
			p.Install(t, iamKeys)
			t.Setenv("AWS_REGION", iamRegion)
			status, want := 0, "orders"
			if p.Error != "" {
				status, want = 1, p.Error
			}
			expectCommand(t, listWithIAM(t, address, `awsMaxRetries="0"`), status, want, "!hush")
			t.Setenv("AWS_PROFILE", "")
			expectCommand(t, listWithIAM(t, address, `awsMaxRetries="0" awsProfileName="acme.dev"`), status, want, "!hush")
		})
	}
}

func TestIAMRegionOfTheProfile(t *testing.T) {
	address := startMockMSK(t)
	awstest.Profile{Config: "[profile acme.dev]\nKEYS\nregion = " + iamRegion}.Install(t, iamKeys)
	expectCommand(t, listWithIAM(t, address, ""), 0, "orders")
	t.Setenv("AWS_PROFILE", "")
	expectCommand(t, listWithIAM(t, address, `awsProfileName="acme.dev"`), 0, "orders")
	t.Setenv("AWS_REGION", "us-west-2")
	expectCommand(t, listWithIAM(t, address, `awsProfileName="acme.dev"`), 1, "Access denied")
}

func TestIAMRoleOption(t *testing.T) {
	address := startMockMSK(t)
	awstest.Profile{Credentials: "[acme.dev]\nSOURCE\n[ann]\nKEYS"}.Install(t, iamKeys)
	t.Setenv("AWS_REGION", iamRegion)
	withRole := func(options string) string {
		return listWithIAM(t, address, `awsMaxRetries="0" awsRoleArn="`+awstest.Role+`" `+options)
	}
	expectCommand(t, withRole(""), 0, "orders")
	expectCommand(t, withRole(`awsRoleSessionName=me awsStsRegion="eu-west-1" awsRoleExternalId=external`), 0, "orders")
	expectCommand(t, withRole("awsRoleExternalId=wrong"), 1, "AssumeRole: AccessDenied", "!hush")
	expectCommand(t, withRole("awsProfileName=ann"), 1, "name two identities")
	t.Setenv("AWS_PROFILE", "")
	expectCommand(t, withRole(""), 1, "no credentials")
	expectCommand(t, withRole(`awsRoleAccessKeyId=source awsRoleSecretAccessKey="hush-source"`), 0, "orders")
}

func TestIAMRetriesThreeTimesByDefault(t *testing.T) {
	home := awstest.Profile{Config: "[profile acme.dev]\ncredential_process = HOME/fail"}.Install(t, iamKeys)
	expectCommand(t, listWithIAM(t, startMockMSK(t), `awsMaxBackOffTimeMs="1"`), 1, "the VPN is down")
	if runs := len(must.Value(os.ReadFile(home + "/failures"))); runs != 4 {
		t.Errorf("the process has run %d times", runs)
	}
}
