package registryclient

import (
	"io"
	"testing"

	"tidemark/cmd/internal/cli"
)

func TestDefaultCredentialsNeedARegistryURL(t *testing.T) {
	for _, key := range []string{userInfoKey, prefix + userInfoKey, tokenKey} {
		for url, want := range map[string]string{"": "", "https://registry.test": "secret"} {
			got := WithoutUnboundCredentials(&cli.Env{Stderr: io.Discard}, cli.Properties{key: "secret", URLKey: url})
			if got[key] != want {
				t.Errorf("%s with the URL %q: got %v", key, url, got)
			}
		}
	}
}
