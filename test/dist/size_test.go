//go:build dist && linux

package dist

import "testing"

func TestBinariesAreSmall(t *testing.T) {
	t.Parallel()
	const limit = 25_000_000
	for _, platform := range []string{"linux-amd64", "linux-arm64", "darwin-amd64", "darwin-arm64"} {
		dir := untar(t, artefact(t, "tidemark-"+platform+".tar.gz"))
		size := len(read(t, dir+"/tidemark/bin/tidemark"))
		t.Logf("%s: %d bytes", platform, size)
		if size >= limit {
			t.Errorf("%s has %d bytes, want fewer than %d; doc/adr/0005-size.md shows how to make room", platform, size, limit)
		}
	}
}
