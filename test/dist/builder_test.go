//go:build dist && linux

package dist

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"testing"
)

func imageBuild(t *testing.T) []string {
	return []string{top(t, "bin/dist"), "-host", "-only", "image", "-out", t.TempDir()}
}

func TestDebianPackagesFromElsewhere(t *testing.T) {
	t.Parallel()
	cache, err := os.UserCacheDir()
	check(t, err)
	mux := http.NewServeMux()
	mux.HandleFunc("/good/pool/main/{letter}/{source}/{file}", func(w http.ResponseWriter, r *http.Request) {
		http.ServeFile(w, r, path.Join(cache, "tidemark-dist", r.PathValue("file")))
	})
	mux.HandleFunc("/changed/", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("other bytes")) })
	mirror := httptest.NewServer(mux)
	defer mirror.Close()
	from := func(source string) place {
		return place{top(t, "."), []string{"DEBS_FROM=" + source, "XDG_CACHE_HOME=" + t.TempDir(),
			"GOCACHE=" + run(t, "go", "env", "GOCACHE")}}
	}
	contains(t, from(mirror.URL+"/good").run(t, imageBuild(t)...), "fetching busybox-static")
	contains(t, from(cache+"/tidemark-dist").run(t, imageBuild(t)...), "fetching busybox-static")
	contains(t, from(mirror.URL+"/changed").fail(t, imageBuild(t)...), "the pinned checksum is")
	contains(t, from(mirror.URL+"/gone").fail(t, imageBuild(t)...), "404", "move the pin in tools/dist/debian.go")
}

func TestBadOptionsAreNamed(t *testing.T) {
	t.Parallel()
	checkout := place{dir: top(t, ".")}
	contains(t, checkout.fail(t, "bin/dist", "-only", "zip"), `unknown kind "zip"`)
	contains(t, checkout.fail(t, "bin/dist", "-version", "1 2"), `"1 2" is not a valid version`)
	contains(t, place{dir: t.TempDir()}.fail(t, top(t, "bin/dist")), "set SOURCE_DATE_EPOCH")
}
