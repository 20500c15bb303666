package lint

import (
	"go/version"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// These tests cover requirements of actions and registries that actionlint does not know.

type workflowJob struct {
	Permissions map[string]string
	Container   struct{ Image, Options string }
	Steps       []struct {
		Uses, Run string
		With      map[string]string
	}
}

// workflowJobs returns all jobs, with keys such as "release.yml/publish".
func workflowJobs(t *testing.T) map[string]workflowJob {
	jobs := map[string]workflowJob{}
	for _, path := range files(t, ".yml") {
		if file, ok := strings.CutPrefix(path, ".github/workflows/"); ok {
			var workflow struct{ Jobs map[string]workflowJob }
			if err := yaml.Unmarshal([]byte(read(t, path)), &workflow); err != nil {
				t.Fatal(err)
			}
			for name, job := range workflow.Jobs {
				jobs[file+"/"+name] = job
			}
		}
	}
	return jobs
}

// inputs returns the inputs of an action, or nil if the job does not use it.
func (j workflowJob) inputs(action string) map[string]string {
	for _, step := range j.Steps {
		if strings.HasPrefix(step.Uses, action+"@") {
			return step.With
		}
	}
	return nil
}

// setup-go sets GOTOOLCHAIN=local, so the version that it installs must suit every module.
func TestWorkflowsInstallTheNewestPatchOfGo(t *testing.T) {
	needed := "go1"
	for _, name := range files(t, "go.mod") {
		m := regexp.MustCompile(`(?m)^go (\d+\.\d+)`).FindStringSubmatch(read(t, name))
		if m != nil && version.Compare("go"+m[1], needed) > 0 {
			needed = "go" + m[1]
		}
	}
	for name, job := range workflowJobs(t) {
		with := job.inputs("actions/setup-go")
		if len(job.Steps) > 0 && ("go"+with["go-version"] != needed || with["check-latest"] != "true") {
			t.Errorf("%s: setup-go has %v, want the version %s and check-latest", name, with, needed)
		}
	}
}

func TestWorkflowsMayCreateNamespaces(t *testing.T) {
	if c := workflowJobs(t)["make.yml/run"].Container; !strings.Contains(c.Options, "--privileged") {
		t.Errorf("Docker denies unshare and mount in %+v", c)
	}
}

func TestReleaseCanUseTrustedPublishing(t *testing.T) {
	job := workflowJobs(t)["release.yml/publish"]
	if job.Permissions["id-token"] != "write" || job.Permissions["contents"] != "read" {
		t.Errorf("the permissions %v do not allow both an OIDC token and the checkout", job.Permissions)
	}
	if node, _ := strconv.Atoi(job.inputs("actions/setup-node")["node-version"]); node < 24 {
		t.Errorf("the npm of Node %d has no trusted publishing", node)
	}
	if run := job.Steps[len(job.Steps)-1].Run; !strings.Contains(run, "-repository ") {
		t.Errorf("npm rejects provenance unless the package names its repository: %s", run)
	}
}
