package main

import (
	"archive/zip"
	"bytes"
	"cmp"
	"compress/flate"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"hash/crc32"
	"io/fs"
	"regexp"
	"strings"
	"time"
)

// wheelTags are the platform tags of each wheel. A static binary runs with any C library, and Go needs macOS 13.
var wheelTags = map[platform][]string{
	{"linux", "amd64"}:  {"manylinux2014_x86_64", "manylinux_2_17_x86_64", "musllinux_1_1_x86_64"},
	{"linux", "arm64"}:  {"manylinux2014_aarch64", "manylinux_2_17_aarch64", "musllinux_1_1_aarch64"},
	{"darwin", "amd64"}: {"macosx_13_0_x86_64"},
	{"darwin", "arm64"}: {"macosx_13_0_arm64"},
}

// buildWheels makes the Python package for each platform.
func (r *release) buildWheels() error {
	code, err := readFiles("packaging/python/tidemark_kafka/*.py", "packaging/python/tidemark_kafka/py.typed")
	if err != nil {
		return err
	}
	about, err := readFiles("packaging/python/METADATA", "packaging/python/README.md", "packaging/python/entry_points.txt")
	if err != nil {
		return err
	}
	version := pythonVersion(r.version)
	name := "tidemark_kafka-" + version
	info := name + ".dist-info/"
	for _, b := range r.binaries {
		wheel := "Wheel-Version: 1.0\nGenerator: tidemark-dist\nRoot-Is-Purelib: false\n"
		for _, tag := range wheelTags[b.platform] {
			wheel += "Tag: py3-none-" + tag + "\n"
		}
		t := tree{
			"tidemark_kafka/tidemark": executable(b.data),
			info + "METADATA":         regular(append(withVersion(about["METADATA"], version), about["README.md"].data...)),
			info + "WHEEL":            regular([]byte(wheel)),
			info + "entry_points.txt": about["entry_points.txt"],
		}
		t.add("tidemark_kafka", code)
		t.add(info+"licenses", r.licenses)
		file := name + "-py3-none-" + strings.Join(wheelTags[b.platform], ".") + ".whl"
		if r.artefacts[file], err = t.wheel(info+"RECORD", r.time); err != nil {
			return err
		}
	}
	return nil
}

// wheel returns a zip archive of the tree, which ends with a list of the files and their hashes.
func (t tree) wheel(recordName string, modified time.Time) ([]byte, error) {
	var out bytes.Buffer
	w := zip.NewWriter(&out)
	var record []byte
	for _, name := range t.names() {
		if err := addToZip(w, name, t[name], modified); err != nil {
			return nil, err
		}
		sum := sha256.Sum256(t[name].data)
		hash := base64.RawURLEncoding.EncodeToString(sum[:])
		record = fmt.Appendf(record, "%s,sha256=%s,%d\n", name, hash, len(t[name].data))
	}
	if err := addToZip(w, recordName, regular(append(record, recordName+",,\n"...)), modified); err != nil {
		return nil, err
	}
	err := w.Close()
	return out.Bytes(), err
}

// addToZip writes a file with its sizes and checksum in the local header. [zip.Writer.CreateHeader] would put them into
// a data descriptor, which PyPI rejects.
func addToZip(w *zip.Writer, name string, e entry, modified time.Time) error {
	if first := time.Date(1980, 1, 1, 0, 0, 0, 0, time.UTC); modified.Before(first) {
		modified = first // the format has no earlier time
	}
	var compressed bytes.Buffer
	deflate, _ := flate.NewWriter(&compressed, flate.DefaultCompression) // writing to memory cannot fail
	_, _ = deflate.Write(e.data)
	_ = deflate.Close()
	const version = 20 // ZIP 2.0 introduced Deflate
	header := &zip.FileHeader{Name: name, Method: zip.Deflate, CreatorVersion: version, ReaderVersion: version,
		CRC32: crc32.ChecksumIEEE(e.data), CompressedSize64: uint64(compressed.Len()),
		UncompressedSize64: uint64(len(e.data))}
	header.SetMode(fs.FileMode(e.mode))
	header.SetModTime(modified) //nolint:staticcheck // CreateRaw ignores the field Modified
	file, err := w.CreateRaw(header)
	if err == nil {
		_, err = compressed.WriteTo(file)
	}
	return err
}

var (
	pythonPhases     = map[string]string{"dev": ".dev", "alpha": "a", "beta": "b", "rc": "rc"}
	pythonPreRelease = regexp.MustCompile(`^(dev|alpha|beta|rc)(?:\.?0*(\d+))?$`)
	leadingZeros     = regexp.MustCompile(`^0+(\d+)$`)
)

// pythonVersion converts a semantic version to the normal form of PEP 440. Build metadata becomes a local version,
// which sorts after the release and which public indexes reject. A pre-release without a Python equivalent also becomes
// a local version, but sorts before the release.
func pythonVersion(semantic string) string {
	version, build, _ := strings.Cut(strings.ToLower(semantic), "+")
	version, pre, _ := strings.Cut(version, "-")
	if m := pythonPreRelease.FindStringSubmatch(pre); m != nil {
		version += pythonPhases[m[1]] + cmp.Or(m[2], "0")
	} else if pre != "" {
		version, build = version+".dev0", pre+"."+build
	}
	separator := "+"
	for part := range strings.FieldsFuncSeq(build, func(r rune) bool { return r == '.' }) {
		version, separator = version+separator+leadingZeros.ReplaceAllString(part, "$1"), "."
	}
	return version
}
