package released

import (
	"os"
	"strings"
	"testing"

	"tidemark/test/harness/must"
	"tidemark/test/harness/proc"
)

func TestChartGoesAnywhereButOverTheImage(t *testing.T) {
	dir := t.TempDir()
	must.Succeed(t, os.WriteFile(dir+"/helm", []byte("#!/bin/sh\necho helm \"$@\"\n"), 0o755),
		os.WriteFile(dir+"/index.json", []byte(`{"io.containerd.image.name":"host.invalid/built/tidemark:1"}`), 0o644))
	mustRun(t, "bash", "-ec", `cd "$0"; tar -cf tidemark-image.tar index.json
		touch tidemark-kafka-1.2.3.tgz tidemark-chart.tgz tidemark_kafka-{1..4}.whl; shasum -a 256 t* >SHA256SUMS`, dir)
	for _, c := range []struct {
		path, image string
		pushed      bool
	}{
		{"team/packages", "", true},
		{"team/packages", "host.invalid/team/tidemark", true},
		{"team", "host.invalid/team/tidemark-image", true},
		{"team", "host.invalid/team/tidemark", false},
		{"team/", "docker://host.invalid/team/tidemark:1.2.3", false},
		{"built", "", false},
	} {
		r := proc.Run(t, "", "env", "PATH="+dir+":"+os.Getenv("PATH"), "PYPI=", "NPM=", "IMAGE="+c.image,
			"CHARTS=oci://host.invalid/"+c.path, *source+"/packaging/publish", "1.2.3", dir)
		if (r.Exit == 0) != c.pushed || strings.Contains(r.Stdout, "helm push") != c.pushed {
			t.Errorf("%+v: got %+v", c, r)
		}
	}
}

func TestOnlyAReleaseHasAReleaseVersion(t *testing.T) {
	version, changelog := readFile(t, *source+"/cmd/tidemark/VERSION"), readFile(t, *source+"/CHANGELOG.md")
	number, _, preRelease := strings.Cut(strings.TrimSpace(version), "-")
	_, sections, _ := strings.Cut(changelog, "\n## ")
	switch {
	case preRelease && strings.Contains(changelog, "\n## "+number+" "):
		t.Errorf("%s is released, so cmd/tidemark/VERSION needs the next number", number)
	case !preRelease && !strings.HasPrefix(sections, number+" "):
		t.Errorf("the changelog does not begin with %s, so cmd/tidemark/VERSION needs a development version", number)
	}
}
