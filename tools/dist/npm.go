package main

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"strings"
)

var nodeArchitectures = map[string]string{"amd64": "x64", "arm64": "arm64"}

// buildNPM makes one npm package with the binaries of all platforms. A package for each platform would be smaller, but
// npm finds those only in a registry.
func (r *release) buildNPM() error {
	files, err := readFiles("packaging/npm/*.js", "packaging/npm/index.d.ts",
		"packaging/npm/package.json", "packaging/npm/README.md")
	if err != nil {
		return err
	}
	version := npmVersion(r.version)
	files["package.json"] = regular(withRepository(withVersion(files["package.json"], version), r.repository))
	files["cli.js"] = executable(files["cli.js"].data)
	for _, b := range r.binaries {
		files["bin/"+b.os+"-"+nodeArchitectures[b.arch]+"/tidemark"] = executable(b.data)
	}
	t := tree{}
	t.add("package", files)
	t.add("package", r.licenses)
	data, err := t.tarWithoutParents(r.time) // a registry may reject entries for directories
	if err != nil {
		return err
	}
	r.artefacts["tidemark-kafka-"+version+".tgz"] = compress(data, gzip.DefaultCompression)
	return nil
}

// withRepository adds the source repository to package.json. Trusted publishing attaches a provenance statement, and
// the registry rejects the package unless both name the same repository.
func withRepository(manifest []byte, url string) []byte {
	if url == "" {
		return manifest
	}
	return fmt.Appendf(nil, "%s,\n  \"repository\": { \"type\": \"git\", \"url\": %q }\n}\n",
		bytes.TrimSuffix(manifest, []byte("\n}\n")), "git+"+strings.TrimSuffix(url, ".git")+".git")
}

// npmVersion turns build metadata into a pre-release. npm drops the metadata, and would take every development build
// for the release. The parts become one identifier, because a number of its own must not begin with a zero.
func npmVersion(semantic string) string {
	version, build, found := strings.Cut(semantic, "+")
	if !found {
		return version
	}
	separator := "-"
	if strings.Contains(version, "-") {
		separator = "."
	}
	return version + separator + "dev-" + strings.ReplaceAll(build, ".", "-")
}
