//go:build long && !race

package main

import (
	"context"
	"fmt"
	"regexp"
	"testing"
	"time"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/commands/container"
	"tidemark/internal/broker"
)

// The image reads every mounted server.properties with the same function as the argument of "container start".
func TestSavedFilesOfTheImage(t *testing.T) {
	name := t.TempDir() + "/file"
	t.Setenv("KAFKA_LOG_DIRS", t.TempDir())
	start := func(key string, args ...string) func() string {
		return func() string {
			var out lockedBuffer
			env := &cli.Env{Stdout: &out, Stderr: &out, Now: time.Now}
			cmd := container.Command(env, func(_ context.Context, _ *cli.Env, o broker.Options, _ func(*broker.Broker)) error {
				return fmt.Errorf("%s=%q", key, o.Properties[key])
			})
			cmd.SetArgs(append([]string{"start"}, args...))
			cmd.SilenceErrors, cmd.SilenceUsage = true, true
			err := cmd.ExecuteContext(t.Context())
			return fmt.Sprint(err, regexp.MustCompile(`time=\S+`).ReplaceAllString(out.String(), ""))
		}
	}
	savedFile{"server.properties", "num.partitions=3\nnum.io.threads=2\n", `num.partitions="3"`,
		documentWith(propertiesSpellings...)}.check(t, name, start("num.partitions", name))

	password := savedFile{"NAME_FILE", "café\n", `password="café"`, documentWith(tokenSpellings[0])}
	t.Setenv("KAFKA_CFG_SSL_KEY_PASSWORD_FILE", name)
	password.check(t, name, start("ssl.key.password"))

	t.Setenv("KAFKA_CFG_SSL_KEY_PASSWORD_FILE", "")
	t.Setenv("KAFKA_LISTENERS", "PLAINTEXT://127.0.0.1:9092,SSL://127.0.0.1:9094")
	t.Setenv("KAFKA_SSL_KEYSTORE_CREDENTIALS", "../../.."+name) // relative to /etc/kafka/secrets
	password.command = "KAFKA_SSL_KEYSTORE_CREDENTIALS"
	password.check(t, name, start("ssl.keystore.password"))
}
