package main

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

const fetchAdvice = `Set DEBS_FROM to the URL of a Debian mirror, or to a directory that holds this file.
If Debian has replaced this version, use a URL in Debian's snapshot archive, or move the pin in tools/dist/debian.go.
Only the image needs this file: DISTFLAGS='-only archive,deb,rpm,wheel,npm' builds the packages`

// fetchAll fills the cache, so that a missing package ends the run before the compilers start.
func (r *release) fetchAll(platforms []platform) error {
	for _, target := range platforms {
		if target.os != "linux" {
			continue
		}
		for _, p := range pins {
			if _, err := r.fetch(p, target.arch); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *release) cacheDir() string {
	cache, err := os.UserCacheDir()
	if err != nil {
		cache = r.scratch
	}
	return filepath.Join(cache, "tidemark-dist")
}

// fetch returns a pinned package, from the user's cache if possible.
func (r *release) fetch(p pin, arch string) ([]byte, error) {
	withoutEpoch := p.version[strings.Index(p.version, ":")+1:]
	name := p.name + "_" + withoutEpoch + "_" + p.archFor(arch) + ".deb"
	pinned := p.sha256[p.archFor(arch)]
	cached := filepath.Join(r.cacheDir(), name)
	data, err := os.ReadFile(cached)
	if err == nil && checksum(data) == pinned {
		return data, nil
	}
	fmt.Println("fetching", name)
	switch from := os.Getenv("DEBS_FROM"); {
	case from == "":
		data, err = fetchWithApt(filepath.Join(r.scratch, "apt-"+arch), p, arch)
	case strings.Contains(from, "://"):
		data, err = download(strings.TrimSuffix(from, "/") + "/pool/main/" + p.source[:1] + "/" + p.source + "/" + name)
	default:
		data, err = os.ReadFile(filepath.Join(from, name))
	}
	if err == nil && checksum(data) != pinned {
		err = fmt.Errorf("its SHA-256 is %s, but the pinned checksum is %s", checksum(data), pinned)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot get %s: %w\n%s", name, err, fetchAdvice)
	}
	if err := os.MkdirAll(filepath.Dir(cached), 0o755); err != nil {
		return nil, err
	}
	return data, os.WriteFile(cached, data, 0o644)
}

// aptConfig keeps the machine's sources, keys and proxy, but moves all state to a private directory and turns off the
// hooks. apt then needs no root and changes nothing on the machine.
const aptConfig = `Dir::State "%[1]s";
Dir::State::status "/dev/null";
Dir::Cache "%[1]s";
#clear APT::Update;
#clear APT::Architectures;
APT::Architecture "%[2]s";
APT::Architectures { "%[2]s"; };
Acquire::Languages "none";
`

func fetchWithApt(dir string, p pin, arch string) ([]byte, error) {
	if err := os.MkdirAll(filepath.Join(dir, "lists", "partial"), 0o755); err != nil {
		return nil, err
	}
	if err := os.WriteFile(filepath.Join(dir, "apt.conf"), fmt.Appendf(nil, aptConfig, dir, arch), 0o644); err != nil {
		return nil, err
	}
	for _, args := range [][]string{{"update"}, {"download", p.name + "=" + p.version}} {
		cmd := exec.Command("apt-get", append([]string{"-qq", "-c", "apt.conf"}, args...)...)
		cmd.Dir = dir
		if _, err := output(cmd); err != nil {
			return nil, err
		}
	}
	name := p.name + "_" + strings.Replace(p.version, ":", "%3a", 1) + "_" + p.archFor(arch) + ".deb"
	return os.ReadFile(filepath.Join(dir, name))
}

func download(url string) ([]byte, error) {
	client := http.Client{Timeout: 5 * time.Minute}
	response, err := client.Get(url)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s", response.Request.URL.Redacted(), response.Status)
	}
	return io.ReadAll(response.Body)
}
