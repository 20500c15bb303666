package storage

import (
	"os"
	"strings"
	"testing"
	"time"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/config/provider"
	"tidemark/test/harness/must"
)

func TestFormatReportsIgnoredUsers(t *testing.T) {
	const (
		ann    = " -S SCRAM-SHA-512=[name=ann,password=topsecret]"
		voters = "controller.quorum.voters=1@a:9093,2@b:9093,3@c:9093\n"
		base   = "node.id=1\nlog.dirs=a\nlisteners=PLAINTEXT://:9092,SASL_PLAINTEXT://:9094,CONTROLLER://:9093\n" +
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT\n" +
			"sasl.enabled.mechanisms=SCRAM-SHA-512\n"
		tooLate = "--add-scram has no effect, because the metadata directory is already formatted"
	)
	for name, c := range map[string]struct {
		formatted    bool
		config, args string
		status       int
		want         string
	}{
		"new node":          {args: ann},
		"no users":          {formatted: true, args: "-g"},
		"formatted":         {formatted: true, args: ann, status: 1, want: tooLate},
		"ignore formatted":  {formatted: true, args: "-g" + ann, want: tooLate},
		"new data disk":     {formatted: true, config: "log.dirs=a,b", args: "-g" + ann, want: tooLate},
		"new metadata disk": {formatted: true, config: "metadata.log.dir=b", args: "-g" + ann},
		"other cluster":     {formatted: true, args: "-t other", status: 1, want: "pass the stored id"},
		"several voters":    {config: voters, args: ann, want: "give every controller the same"},
		"joining voter": {config: "controller.quorum.bootstrap.servers=b:9093", args: "-N" + ann,
			want: "an existing cluster keeps its own"},
		"broker": {config: voters + "node.id=4\nprocess.roles=broker\nlisteners=PLAINTEXT://:9092", args: ann,
			want: "without the controller role"},
		"repeated user": {args: ann + ann, want: "only the last password applies"},
		"two passwords": {args: "-S SCRAM-SHA-512=[name=ann,password=topsecret,saltedpassword=YQ]",
			want: "ignores the saltedpassword"},
		"placeholder": {args: "-S SCRAM-SHA-512=[name=ann,password=${env:topsecret}]", status: 1,
			want: "cannot fill in the password of --add-scram"},
		"other mechanism": {args: "-S SCRAM-SHA-256=[name=ann,password=topsecret]", want: "cannot authenticate"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			format := func(config, args string) (int, string) {
				must.Succeed(t, os.WriteFile("server.properties", []byte(base+config), 0o600))
				var stdout, stderr strings.Builder
				status := Tool.Run(t.Context(), &cli.Env{Stdout: &stdout, Stderr: &stderr, Now: time.Now},
					strings.Fields("format -c server.properties -t id "+args))
				return status, stderr.String()
			}
			if c.formatted {
				format("", "")
			}
			status, got := format(c.config, c.args)
			if status != c.status || !strings.Contains(got, c.want) || c.want == "" && got != "" ||
				strings.Contains(got, "topsecret") {
				t.Errorf("status %d with %q, want %d with %q", status, got, c.status, c.want)
			}
		})
	}
}

func TestPasswordComesFromAProvider(t *testing.T) {
	providers := must.Value(provider.New(map[string]string{provider.Key: "env",
		"config.providers.env.class": "org.apache.kafka.common.config.provider.EnvVarConfigProvider"},
		provider.System{LookupEnv: func(string) (string, bool) { return "topsecret", true }}))
	salted := func(password string) string {
		user := must.Value(parseScram("SCRAM-SHA-512=[name=ann,salt=YQ==,password="+password+"]", providers))
		return string(user.SaltedPassword)
	}
	if salted("${env:P}") != salted("topsecret") {
		t.Error("the password is not the value of the variable")
	}
}
