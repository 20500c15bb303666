package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

const mainPackage = "./cmd/tidemark"

type binary struct {
	platform
	path string
	data []byte
}

// output returns a command's standard output. If the command fails, the error includes its standard error.
func output(cmd *exec.Cmd) ([]byte, error) {
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w\n%s", cmd, err, strings.TrimSpace(stderr.String()))
	}
	return out, nil
}

// runGo runs the go command, overriding the user's settings that would change the binary.
func (r *release) runGo(p platform, args ...string) (string, error) {
	cmd := exec.Command(r.goCommand, args...)
	cmd.Env = append(os.Environ(), "GOOS="+p.os, "GOARCH="+p.arch, "CGO_ENABLED=0", "GOFLAGS=-trimpath -buildvcs=false",
		"GOAMD64=v1", "GOARM64=v8.0", "GOEXPERIMENT=", "GOFIPS140=off", "GOWORK=off")
	out, err := output(cmd)
	return strings.TrimSpace(string(out)), err
}

// compilerFlags returns the Makefile's GCFLAGS, so that a release reuses the packages that other targets have compiled.
// They are not taken from the environment, because the binary may depend only on the version of Go.
func (r *release) compilerFlags(p platform) string {
	const flags, heap = "-gcflags=all=-dwarf=false", "-d=gcstart=256"
	if _, err := r.runGo(p, "tool", "compile", heap, "-V"); err != nil {
		return flags
	}
	return flags + " " + heap
}

// compile builds the binary for a platform, unless the release already has it.
func (r *release) compile(p platform) (b binary, err error) {
	if i := slices.IndexFunc(r.binaries, func(b binary) bool { return b.platform == p }); i >= 0 {
		return r.binaries[i], nil
	}
	fmt.Printf("compiling tidemark %s for %s\n", r.version, p)
	b = binary{platform: p, path: filepath.Join(r.scratch, p.String(), "tidemark")}
	ldflags := fmt.Sprintf("-ldflags=-s -w -X main.stampedVersion=v%s -X main.stampedCommit=%s", r.version, r.commit)
	if _, err := r.runGo(p, "build", "-o", b.path, r.compilerFlags(p), ldflags, mainPackage); err != nil {
		return b, err
	}
	b.data, err = os.ReadFile(b.path)
	return b, err
}

func (r *release) linuxBinaries() []binary {
	return slices.DeleteFunc(slices.Clone(r.binaries), func(b binary) bool { return b.os != "linux" })
}
