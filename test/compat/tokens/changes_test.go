package tokens

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/must"
)

// alter sets configs of the broker, one in each line, and returns the text of a rejection.
func (c conn) alter(lines string) string {
	r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1"}
	for line := range strings.SplitSeq(lines, "\n") {
		key, value, _ := strings.Cut(line, "=")
		r.Configs = append(r.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: &value})
	}
	response := c.do(&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{r}})
	if result := response.(*kmsg.IncrementalAlterConfigsResponse).Resources[0]; result.ErrorCode != 0 {
		return *result.ErrorMessage
	}
	return ""
}

func TestOAuthCannotChangeDynamically(t *testing.T) {
	su := newSetup(t)
	s := su.tidemark(t, t.TempDir())
	const own = "listener.name.file."
	for _, line := range []string{
		own + "oauthbearer.sasl.server.callback.handler.class=",
		own + "tidemark.oauth.unsecured=false",
		own + "oauthbearer.sasl.oauthbearer.jwks.endpoint.url=" + su.issuer.JWKSURL,
		own + "oauthbearer.sasl.oauthbearer.expected.audience=other",
		own + "sasl.oauthbearer.allow.unverified.issuer=true",
	} {
		if got := dial(t, s.addr["PLAINTEXT"]).alter(line); !strings.Contains(got, "cannot be changed while") {
			t.Errorf("%s: got %q", line, got)
		}
	}
}

func TestOAuthNeedsAnIssuerAndAnAudience(t *testing.T) {
	for _, claim := range []string{"issuer", "audience"} {
		su := newSetup(t)
		delete(su.settings, "listener.name.login.oauthbearer.sasl.oauthbearer.expected."+claim)
		_, err := su.tryTidemark(t, t.TempDir())
		want := "set sasl.oauthbearer.expected." + claim + ", or to accept such tokens, " +
			"sasl.oauthbearer.allow.unverified." + claim + "=true"
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("without the %s: %v", claim, err)
		}
		su.set("", "sasl.oauthbearer.allow.unverified."+claim+"=true")
		su.tidemark(t, t.TempDir())
	}
}

func TestDeletingAUserRemovesItsTokens(t *testing.T) {
	s := newScript(t, newSetup(t).tidemark(t, t.TempDir()))
	admin := kadm.NewClient(s.server.Client(t))
	mechanisms := []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512}
	for _, m := range mechanisms {
		must.Value(admin.AlterUserSCRAMs(t.Context(), nil,
			[]kadm.UpsertSCRAM{{User: "alice", Mechanism: m, Iterations: 4096, Password: "pw"}}))
	}
	alices := credentials(s.create("alice", "alice", hourMs)).AsSha256Mechanism()
	bobs := credentials(s.create("bob", "bob", hourMs)).AsSha256Mechanism()
	open := dial(t, s.server.addr["LOGIN"])
	open.login(alices)
	for i, m := range mechanisms {
		if !accepted(t, s.server.addr["LOGIN"], alices) {
			t.Fatalf("the token is rejected after %d deletions", i)
		}
		must.Value(admin.AlterUserSCRAMs(t.Context(), []kadm.DeleteSCRAM{{User: "alice", Mechanism: m}}, nil))
	}
	if _, err := open.ReadFrame(); !errors.Is(err, io.EOF) {
		t.Errorf("the connection of the token is not closed: %v", err)
	}
	if accepted(t, s.server.addr["LOGIN"], alices) || !accepted(t, s.server.addr["LOGIN"], bobs) {
		t.Error("only the deleted user's token must be removed")
	}
}
