//go:build long

package logcmd

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"

	"tidemark/test/harness/must"
	"tidemark/test/harness/s3test"
)

func TestMissingKeysAreReported(t *testing.T) {
	s := newTieredNode(t)
	const pairs = "rsm.config.encryption.key.pairs"
	config := string(must.Value(os.ReadFile(s.Config)))
	unlisted := config + "\n" + pairs + "=second\nrsm.config.encryption.key.pair.id=second\n"
	for want, text := range map[string]string{
		"brokers ignore":          unlisted,
		"add that id":             strings.ReplaceAll(unlisted, pairs+".first", "#"),
		"another pair of that id": strings.ReplaceAll(config, "/first.p", "/second.p"),
	} {
		mustWrite(t, s.Config, []byte(text))
		if want == "another pair of that id" {
			s.expect("verify BUCKET", 1, "error key-missing", want)
		} else {
			s.expect("verify BUCKET", 0, "warning: missing encryption key", want)
		}
		s.expect("verify DATA", 1, "error key-missing", want)
		s.expect("verify --deep DATA", 1, "error key-missing", want)
		s.expect("restore --apply --old-cluster-is-gone BUCKET "+t.TempDir(), 1, "left: ", want)
	}
}

func TestRestoreListsTheKeysOfAToolConfig(t *testing.T) {
	s := newTieredNode(t)
	text := ""
	for id, pair := range s.Settings.KeyPairs {
		text += fmt.Sprintf("encryption.key.pairs.%s.private.key.file=%s\n", id, pair.PrivateFile)
	}
	mustWrite(t, s.Config, []byte(text))
	s.expect("restore --apply --old-cluster-is-gone BUCKET/kafka NEW", 0)
	s.Config = s.fresh + "/server.properties"
	s.expect("verify NEW", 0, "OK: ")
}

// tieredNodeOnFake makes BUCKET stand for a copy on a server.
func tieredNodeOnFake(t *testing.T) (tieredNode, *s3test.Server) {
	s := newTieredNode(t)
	remote, server := onFake(t, s.Golden)
	s.Root, s.Config = remote.address, remote.config
	return s, server
}

func TestUnreadableObjectsAreReported(t *testing.T) {
	s, server := tieredNodeOnFake(t)
	logEntry := regexp.MustCompile(`(?s)(\.log</Key>.*?)(</Contents>)`)
	serve := func(class string, status int, code string) {
		server.Intercept(func(w http.ResponseWriter, r *http.Request, store http.Handler) {
			switch {
			case r.URL.Query().Has("list-type"):
				listing := httptest.NewRecorder()
				store.ServeHTTP(listing, r)
				fmt.Fprint(w, logEntry.ReplaceAllString(listing.Body.String(), "$1<StorageClass>"+class+"</StorageClass>$2"))
			case code != "" && strings.HasSuffix(r.URL.Path, ".log"):
				s3test.WriteError(w, status, code, "")
			default:
				store.ServeHTTP(w, r)
			}
		})
	}
	serve("DEEP_ARCHIVE", http.StatusForbidden, "InvalidObjectState")
	s.expect("verify BUCKET", 1, "error object-archived", "DEEP_ARCHIVE")
	s.expect("restore --apply --old-cluster-is-gone BUCKET NEW", 1, "left: ", "DEEP_ARCHIVE")
	serve("GLACIER", 0, "")
	s.expect("verify --deep --fail-on error BUCKET", 0, "warning object-archived")
	serve("INTELLIGENT_TIERING", http.StatusForbidden, "InvalidObjectState")
	s.expect("verify --deep BUCKET", 1, "error object-archived")
	serve("STANDARD", http.StatusNotFound, "NoSuchKey")
	s.expect("verify --deep BUCKET", 1, "error object-missing")
}

func TestToolsOutlastThrottling(t *testing.T) {
	s, server := tieredNodeOnFake(t)
	server.Set(s3test.Fault{Fail: true, Times: 5})
	s.expect("verify BUCKET", 0, "retrying for up to", "OK: ")
}
