package main

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const sumsFile = "SHA256SUMS"

func checksum(data []byte) string { return fmt.Sprintf("%x", sha256.Sum256(data)) }

func megabytes(n int) string { return fmt.Sprintf("%.2f MB", float64(n)/1e6) }

func (r *release) writeOutput() error {
	if err := os.MkdirAll(r.out, 0o755); err != nil {
		return err
	}
	if err := removePrevious(r.out); err != nil {
		return err
	}
	var sums []byte
	for _, name := range slices.Sorted(maps.Keys(r.artefacts)) {
		data, path := r.artefacts[name], filepath.Join(r.out, name)
		if err := os.WriteFile(path, data, 0o644); err != nil {
			return err
		}
		sums = fmt.Appendf(sums, "%s  %s\n", checksum(data), name)
		fmt.Printf("%9s  %s\n", megabytes(len(data)), path)
	}
	return os.WriteFile(filepath.Join(r.out, sumsFile), sums, 0o644)
}

// removePrevious deletes the files that the last run listed, so that the directory never mixes two versions.
func removePrevious(dir string) error {
	sums, err := os.ReadFile(filepath.Join(dir, sumsFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for name := range strings.FieldsSeq(string(sums)) {
		if !strings.HasPrefix(name, "tidemark") || name != filepath.Base(name) {
			continue
		}
		if err := os.Remove(filepath.Join(dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}
