//go:build dist && linux

package dist

import (
	"os"
	"strings"
	"testing"
)

// The second build runs later, and has another path, user id, host name, umask, time zone and Go settings.
func TestSecondMachineBuildsTheSameBytes(t *testing.T) {
	t.Parallel()
	second := place{copyCheckout(t), []string{"TZ=Pacific/Chatham", "USER=other", "TMPDIR=" + t.TempDir(),
		"GOFLAGS=-tags=other", "GOAMD64=v2", "CGO_ENABLED=1"}}
	const script = `hostname second && umask 077 && exec unshare --map-user=4321 --map-group=4321 "$@"`
	build := []string{"unshare", "--uts", "sh", "-c", script, "sh", top(t, "bin/dist"), "-version", releasedVersion(t)}
	second.run(t, append(build, strings.Fields(os.Getenv("DISTFLAGS"))...)...)
	equal(t, "SHA256SUMS", read(t, second.dir+"/dist/SHA256SUMS"), read(t, artefact(t, "SHA256SUMS")))
}
