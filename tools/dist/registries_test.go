package main

import (
	"archive/zip"
	"bytes"
	endian "encoding/binary"
	"encoding/json"
	"io/fs"
	"os"
	"testing"
	"time"
)

// PyPI reads a wheel from the start, and requires that each local header agrees with the central directory.
func TestWheelHasCompleteLocalHeaders(t *testing.T) {
	files := tree{"a/program": executable(bytes.Repeat([]byte("code"), 1000)), "a/empty": regular(nil)}
	modified := time.Date(2026, 3, 4, 5, 6, 8, 0, time.UTC)
	data, err := files.wheel("a/RECORD", modified)
	if err != nil {
		t.Fatal(err)
	}
	wheel, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range wheel.File {
		var local struct {
			Signature                          uint32
			Version, Flags, Method, Time, Date uint16
			CRC32, CompressedSize, Size        uint32
			NameLength, ExtraLength            uint16
		}
		n, err := endian.Decode(data, endian.LittleEndian, &local)
		if err != nil || local.Signature != 0x04034b50 || local.Version != 20 || local.Flags != 0 ||
			local.CRC32 != f.CRC32 || uint64(local.CompressedSize) != f.CompressedSize64 ||
			uint64(local.Size) != f.UncompressedSize64 {
			t.Fatalf("%s has the local header %+v: %v", f.Name, local, err)
		}
		data = data[n+int(local.NameLength+local.ExtraLength)+int(local.CompressedSize):]
		content, err := fs.ReadFile(wheel, f.Name)
		if err != nil || !f.Modified.Equal(modified) {
			t.Errorf("%s is dated %v: %v", f.Name, f.Modified, err)
		}
		if want, ok := files[f.Name]; ok && (!bytes.Equal(content, want.data) || int64(f.Mode()) != want.mode) {
			t.Errorf("%s has the mode %v and %d bytes", f.Name, f.Mode(), len(content))
		}
	}
	if len(wheel.File) != 3 || !bytes.HasPrefix(data, []byte("PK\x01\x02")) {
		t.Errorf("%d entries are followed by %.4q", len(wheel.File), data)
	}
}

func TestNPMManifestNamesTheRepository(t *testing.T) {
	source, err := os.ReadFile("../../packaging/npm/package.json")
	if err != nil {
		t.Fatal(err)
	}
	for url, want := range map[string]string{"": "", "https://example.org/A/b": "git+https://example.org/A/b.git"} {
		var got struct{ Repository struct{ URL string } }
		if err := json.Unmarshal(withRepository(source, url), &got); err != nil || got.Repository.URL != want {
			t.Errorf("got %q and %v, want %q", got.Repository.URL, err, want)
		}
	}
}
