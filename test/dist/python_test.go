//go:build dist && linux

package dist

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"debug/buildinfo"
	"debug/macho"
	"encoding/base64"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

func TestPython(t *testing.T) {
	t.Parallel()
	p := pythonProject(t)
	t.Run("pytest", func(t *testing.T) {
		out := p.run(t, "venv/bin/pytest", "-q", "-n", "2", "--basetemp", t.TempDir(),
			"-W", "error::ResourceWarning", "-W", "error::pytest.PytestUnraisableExceptionWarning")
		if !strings.Contains(out, " passed") || strings.Contains(out, "skipped") {
			t.Error(out)
		}
	})
	t.Run("command", func(t *testing.T) {
		contains(t, p.run(t, "sh", "-c", "tidemark --version"), "tidemark v"+releasedVersion(t)+" ")
	})
	t.Run("endings", func(t *testing.T) {
		own := []ending{{"thread", syscall.SIGKILL, false}, {"fork", syscall.SIGKILL, false}}
		p.testEndings(t, slices.Concat(endings, own))
	})
	t.Run("examples", func(t *testing.T) {
		for _, page := range []string{testsGuide, "packaging/python/README.md"} {
			for _, example := range examples(t, page, "python") {
				write(t, p.dir+"/example.py", example, 0o644)
				if strings.Contains(example, "def test_") {
					p.run(t, "venv/bin/pytest", "--basetemp", t.TempDir(), "example.py")
				} else {
					p.run(t, p.interpreter, "example.py")
				}
			}
		}
	})
	t.Run("platforms", func(t *testing.T) {
		tags := map[string]string{
			"linux-amd64": "manylinux2014_x86_64", "linux-arm64": "musllinux_1_1_aarch64",
			"darwin-amd64": "macosx_14_0_x86_64", "darwin-arm64": "macosx_13_0_arm64",
		}
		for _, platform := range platforms() {
			dir := t.TempDir()
			p.run(t, "venv/bin/pip", "download", "--no-index", "--find-links", "dist", "--only-binary", ":all:",
				"--platform", tags[platform], "--dest", dir, "tidemark-kafka")
			wheels, err := filepath.Glob(dir + "/*.whl")
			check(t, err)
			checkWheel(t, wheels[0], platform)
		}
	})
}

func checkWheel(t *testing.T, path, platform string) {
	t.Helper()
	wheel, err := zip.OpenReader(path)
	check(t, err)
	defer wheel.Close()
	check(t, checkWheelEntries(&wheel.Reader))
	file := func(name string) string {
		data, err := fs.ReadFile(wheel, name)
		check(t, err)
		return string(data)
	}
	name, tags, _ := strings.Cut(strings.TrimSuffix(filepath.Base(path), ".whl"), "-py3-none-")
	info := name + ".dist-info/"
	for _, f := range wheel.File[:len(wheel.File)-1] {
		sum := sha256.Sum256([]byte(file(f.Name)))
		contains(t, file(info+"RECORD"),
			fmt.Sprintf("%s,sha256=%s,%d\n", f.Name, base64.RawURLEncoding.EncodeToString(sum[:]), f.UncompressedSize64))
	}
	for tag := range strings.SplitSeq(tags, ".") {
		contains(t, file(info+"WHEEL"), "Tag: py3-none-"+tag+"\n")
	}
	if strings.Contains(file(info+"METADATA"), "Requires-Dist") {
		t.Error("the wheel has a dependency")
	}
	contains(t, file(info+"licenses/LICENSE"), "Apache License")
	contains(t, file(info+"licenses/THIRD-PARTY-NOTICES"), "franz-go")
	contains(t, read(t, artefact(t, "SHA256SUMS")), filepath.Base(path))
	binary := file("tidemark_kafka/tidemark")
	checkPlatform(t, binary, platform)
	if strings.HasPrefix(platform, "darwin") {
		contains(t, tags, "macosx_"+oldestMacOS(t, binary)+"_")
	}
}

func checkPlatform(t *testing.T, binary, platform string) {
	t.Helper()
	info, err := buildinfo.Read(strings.NewReader(binary))
	check(t, err)
	goos, arch, _ := strings.Cut(platform, "-")
	contains(t, info.String(), "GOOS="+goos, "GOARCH="+arch)
}

// oldestMacOS returns the version that a binary requires, as in "12_0". A newer Go can raise it.
func oldestMacOS(t *testing.T, binary string) string {
	t.Helper()
	file, err := macho.NewFile(strings.NewReader(binary))
	check(t, err)
	buildVersion := []byte{0x32, 0, 0, 0}
	for _, load := range file.Loads {
		if raw := load.Raw(); bytes.HasPrefix(raw, buildVersion) {
			return fmt.Sprintf("%d_%d", raw[14], raw[13])
		}
	}
	return "unknown"
}
