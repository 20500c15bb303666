package main

import (
	"compress/gzip"
	"strings"
)

var nodeArchitectures = map[string]string{"amd64": "x64", "arm64": "arm64"}

// buildNPM makes one npm package with the binaries of all platforms. A package for each platform would be smaller, but
// npm finds those only in a registry.
func (r *release) buildNPM() error {
	files, err := readFiles("packaging/keeper.sh", "packaging/npm/*.js", "packaging/npm/index.d.ts",
		"packaging/npm/package.json", "packaging/npm/README.md")
	if err != nil {
		return err
	}
	version := npmVersion(r.version)
	files["package.json"] = regular(withVersion(files["package.json"], version))
	files["cli.js"] = executable(files["cli.js"].data)
	for _, b := range r.binaries {
		files["bin/"+b.os+"-"+nodeArchitectures[b.arch]+"/tidemark"] = executable(b.data)
	}
	t := tree{}
	t.add("package", files)
	t.add("package", r.licenses)
	data, err := t.tarWithoutParents(r.time) // a registry may refuse entries for directories
	if err != nil {
		return err
	}
	r.artefacts["tidemark-kafka-"+version+".tgz"] = compress(data, gzip.DefaultCompression)
	return nil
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
