// Command dist builds a release: archives, deb and rpm packages, a container image, SBOMs and checksums.
// "make dist" runs it at the top of the checkout.
//
// The output depends only on the sources, the commit and the versions of Go and the JDK. Times, modes and owners are
// therefore always set explicitly and never taken from the machine.
package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
)

type platform struct{ os, arch string }

func (p platform) String() string { return p.os + "-" + p.arch }

var allPlatforms = []platform{{"linux", "amd64"}, {"linux", "arm64"}, {"darwin", "amd64"}, {"darwin", "arm64"}}

// steps has one entry for each kind of artifact.
var steps = map[string]func(*release) error{
	"archive": (*release).buildArchives,
	"deb":     func(r *release) error { return r.buildPackages("deb") },
	"rpm":     func(r *release) error { return r.buildPackages("rpm") },
	"wheel":   (*release).buildWheels,
	"npm":     (*release).buildNPM,
	"jar":     (*release).buildJar,
	"image":   (*release).buildImage,
	"chart":   (*release).buildChart,
	"sbom":    (*release).buildSBOMs,
}

const allKinds = "archive,deb,rpm,wheel,npm,jar,image,chart,sbom"

type options struct {
	goCommand, out, only, wantedVersion, imageName, repository string
	host                                                       bool
}

// release holds the inputs that the steps share and the artifacts that they produce.
type release struct {
	options
	stamp
	manual
	scratch    string
	binaries   []binary
	licenses   tree
	monitoring tree              // the dashboard and the alert rules
	artefacts  map[string][]byte // by file name
	skipped    error             // why an optional artifact is missing
}

func main() {
	var o options
	flag.StringVar(&o.goCommand, "go", "go", "the go `command`")
	flag.StringVar(&o.out, "out", "dist", "output `directory`")
	flag.StringVar(&o.only, "only", "", "build only these `kinds` of artifact (default "+allKinds+")")
	flag.StringVar(&o.wantedVersion, "version", "", "`version` of the release (default: from the source and the commit)")
	flag.StringVar(&o.imageName, "image-name", "tidemark:latest", "`name` of the image once it is loaded")
	flag.StringVar(&o.repository, "repository", "", "`URL` of the source repository, for npm's trusted publishing")
	flag.BoolVar(&o.host, "host", false, "build only for Linux on this machine's architecture")
	flag.Parse()
	if err := run(o); err != nil {
		fmt.Fprintln(os.Stderr, "dist:", err)
		os.Exit(1)
	}
}

func run(o options) (err error) {
	if flag.NArg() > 0 {
		return fmt.Errorf("unexpected argument %q; -h lists the options", flag.Arg(0))
	}
	kinds := strings.Split(cmp.Or(o.only, allKinds), ",")
	for _, kind := range kinds {
		if steps[kind] == nil {
			return fmt.Errorf("-only: unknown kind %q; choose from %s", kind, allKinds)
		}
	}
	r := &release{options: o, artefacts: map[string][]byte{}}
	if r.stamp, err = readStamp(o.wantedVersion); err != nil {
		return err
	}
	if r.scratch, err = os.MkdirTemp("", "tidemark-dist"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(r.scratch)) }()
	if slices.Contains(kinds, "image") {
		if err := r.fetchAll(o.platforms(kinds)); err != nil {
			return err
		}
	}
	if err := r.prepare(o.platforms(kinds)); err != nil {
		return err
	}
	for _, kind := range kinds {
		if err := steps[kind](r); err != nil {
			return fmt.Errorf("%s: %w", kind, err)
		}
	}
	if err = r.writeOutput(); err == nil && r.skipped != nil {
		fmt.Fprintln(os.Stderr, "dist: warning:", r.skipped)
	}
	return err
}

func (o options) platforms(kinds []string) []platform {
	if o.host {
		return []platform{{"linux", runtime.GOARCH}}
	}
	for _, kind := range []string{"archive", "wheel", "npm", "jar", "sbom"} {
		if slices.Contains(kinds, kind) {
			return allPlatforms
		}
	}
	return slices.DeleteFunc(slices.Clone(allPlatforms), func(p platform) bool { return p.os != "linux" })
}

func (r *release) prepare(platforms []platform) (err error) {
	for _, p := range platforms {
		b, err := r.compile(p)
		if err != nil {
			return err
		}
		r.binaries = append(r.binaries, b)
	}
	if r.manual, err = r.readManual(); err != nil {
		return err
	}
	if r.monitoring, err = readTree("packaging/monitoring"); err != nil {
		return err
	}
	r.licenses, err = r.readLicenses()
	return err
}
