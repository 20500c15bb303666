package acls

import (
	"strings"
	"testing"
	"time"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/cli/clitest"
	"tidemark/internal/config"
	"tidemark/tidemarktest"
)

// start starts a broker and returns the option that names it.
func start(t *testing.T) string {
	b := tidemarktest.Start(t, tidemarktest.Options{Config: map[string]string{
		"authorizer.class.name": config.StandardAuthorizer, "super.users": "User:ANONYMOUS"}})
	return "--bootstrap-server " + b.Addr() + " "
}

func TestAddListRemove(t *testing.T) {
	at := start(t)
	for _, step := range []struct {
		line   string
		status int
		want   string
	}{
		{"--add --allow-principal User:a --consumer --topic t --group g", 0, "Adding ACLs for resource"},
		{"--add --allow-principal User:a --operation read --group g", 0, "already exists."},
		{"--list --group g", 0, "patternType=LITERAL)`: (principal=User:a, host=*, operation=READ, permissionType=ALLOW)"},
		{"--add --allow-principal User:a --operation write --group g", 1, "ResourceType GROUP only supports"},
		{"--add --deny-principal User:b --allow-host 127.0.0.1 --topic t", 1, "use --deny-host"},
		{"--add --deny-principal User:b --topic t", 0, "Adding ACLs"},
		{"--remove --force --operation read --topic t", 1, "would remove the ACLs of all operations"},
		{"--remove --force --allow-principal User:a --topic t", 0, "Nothing was removed"},
		{"--remove --force --allow-principal User:a --consumer --topic t --group g", 0, ""},
		{"--list", 0, "name=t, patternType=LITERAL)`: (principal=User:b, host=*, operation=ALL, permissionType=DENY)"},
		{"--authorizer-properties zookeeper.connect=localhost:2181 --list", 1, "Use --bootstrap-server"},
	} {
		clitest.ExpectCombined(t, Tool, at+step.line, step.status, step.want)
	}
}

func TestRemoveAsksForEachResource(t *testing.T) {
	at := start(t)
	call := func(stdin, line string) (string, int) {
		var out strings.Builder
		env := &cli.Env{Stdin: strings.NewReader(stdin), Stdout: &out, Stderr: t.Output(), Now: time.Now}
		status := run(t.Context(), env, strings.Fields(at+line))
		return out.String(), status
	}
	call("", "--add --allow-principal User:a --topic a --topic b --topic c")
	out, status := call("n\nY\r\n", "--remove --topic a --topic b --topic c")
	if status != 1 || strings.Count(out, "(y/n)") != 3 || !strings.Contains(out, "--force") {
		t.Errorf("two answers to three questions: status %d\n%s", status, out)
	}
	if out, _ = call("", "--list"); strings.Contains(out, "name=b") || strings.Count(out, "Current ACLs") != 2 {
		t.Errorf("only b should be gone:\n%s", out)
	}
}
