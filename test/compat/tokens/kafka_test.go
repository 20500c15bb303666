//go:build oracle

package tokens

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/must"
	"tidemark/test/harness/node"
	"tidemark/test/harness/oracle"
)

var rewrite = flag.Bool("rewrite", false, "write Kafka's answers to testdata")

func (su *setup) kafka(t *testing.T, kafka *oracle.Kafka, dir string) *server {
	s := su.newServer(t, node.Kafka{Kafka: kafka}, dir)
	s.Start(t)
	return s
}

func record(t *testing.T, name, transcript string) {
	if *rewrite {
		must.Succeed(t, os.WriteFile(filepath.Join("testdata", name), []byte(transcript), 0o644))
	}
	compare(t, name, transcript)
}

// One Kafka serves all comparisons. It gets its directory from Tidemark and hands it back.
func TestAgainstKafka(t *testing.T) {
	su, dir := newSetup(t), t.TempDir()
	c := newClients(t, su)
	first := su.tidemark(t, dir)
	left := leaveTokens(t, first)
	first.Stop(t)

	theirs, ours := su.kafka(t, c.kafka, dir), su.tidemark(t, t.TempDir())
	t.Run("relay to Kafka", func(t *testing.T) { left.find(t, theirs) })
	t.Run("oauth", func(t *testing.T) { record(t, "oauth.txt", su.oauthTranscript(t, theirs)) })
	t.Run("delegation", func(t *testing.T) { record(t, "delegation.txt", delegationTranscript(t, theirs)) })
	t.Run("command lines", func(t *testing.T) { c.compareCommandLines(t, theirs, ours) })
	t.Run("logins", func(t *testing.T) { c.compareLogins(t, theirs, ours) })
	t.Run("unknown service", func(t *testing.T) { c.nameUnknownService(t, theirs) })
	t.Run("new service keys", func(t *testing.T) { c.rotateServiceKeys(t, ours) })

	left = leaveTokens(t, theirs)
	theirs.Stop(t)
	t.Run("relay from Kafka", func(t *testing.T) { left.find(t, su.tidemark(t, dir)) })
	t.Run("disabled", func(t *testing.T) {
		delete(su.settings, secretKey)
		record(t, "disabled.txt", disabledTranscript(t, su.kafka(t, c.kafka, t.TempDir()), left.renewed))
	})
}

// leftTokens are the tokens that one broker leaves in the directory for the other.
type leftTokens struct {
	renewed, removed token
	described        []detail
}

func erinsTokens(s *script) []detail {
	return slices.SortedFunc(slices.Values(s.list("erin", nil).TokenDetails), func(a, b detail) int {
		return strings.Compare(a.TokenID, b.TokenID)
	})
}

func leaveTokens(t *testing.T, on *server) leftTokens {
	s := newScript(t, on)
	left := leftTokens{renewed: s.create("erin", "", -1, "User:zoë", "User:a:b"), removed: s.create("erin", "", -1)}
	s.renew("erin", left.renewed, 5*hourMs)
	s.expire("erin", left.removed, -1)
	left.described = erinsTokens(s)
	return left
}

func (left leftTokens) find(t *testing.T, on *server) {
	s := newScript(t, on)
	s.settle()
	if d := cmp.Diff(left.described, erinsTokens(s), cmp.Comparer(func(_, _ kmsg.Tags) bool { return true })); d != "" {
		t.Errorf("(-left +found):\n%s", d)
	}
	s.login("renewed", credentials(left.renewed))
	s.login("removed", credentials(left.removed))
	s.renew("erin", left.renewed, -1)
	if strings.Count(s.text, `renewed: accepted, session of 5 h, as "erin"`) != 2 ||
		strings.Count(s.text, "removed: 58") != 2 || !strings.Contains(s.text, "0, expires in 24 h") {
		t.Error(s.text)
	}
}
