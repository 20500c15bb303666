package released

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/test/harness/node"
	"tidemark/test/harness/proc"
)

// Bitnami's image ignores KAFKA_LOG_RETENTION_MINUTES, whereas Tidemark up to 0.4.0 applies it.
func TestChangingTheImageChangesNoSetting(t *testing.T) {
	t.Parallel()
	const variable = "KAFKA_LOG_RETENTION_MINUTES"
	for _, previous := range []string{"none", "Kafka", "d68e7870"} {
		t.Run(previous, func(t *testing.T) {
			t.Parallel()
			n := node.New(t, node.Binary{}) // only for its addresses and its directory
			value, warning := "null", `"setting has no effect" name=`+variable
			switch previous {
			case "Kafka":
				must.Succeed(t, os.CopyFS(n.Dir(), os.DirFS("../golden/data/13-data/data")))
			case "d68e7870":
				mustRun(t, "tar", "-xzf", "testdata/d68e7870/data.tar.gz", "-C", filepath.Dir(n.Dir()))
				value, warning = "5", variable+" applies on this volume"
			}
			for _, start := range []string{"first", "second"} {
				p := proc.Start(t, start, "env", variable+"=5", "KAFKA_CFG_PROCESS_ROLES=broker,controller",
					"KAFKA_CFG_LISTENERS=PLAINTEXT://"+n.Addr+",CONTROLLER://"+n.ControllerAddr,
					"KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=1@"+n.ControllerAddr, "KAFKA_CFG_LOG_DIRS="+n.Dir(),
					"KAFKA_CFG_AUTHORIZER_CLASS_NAME=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
					"KAFKA_CFG_SUPER_USERS=User:ANONYMOUS", "TIDEMARK_ADMIN_LISTENER=", proc.Tidemark(t), "container", "start")
				p.WaitListening(t, n.Addr)
				eventually.True(t, "startup", func() bool { return strings.Contains(p.Log(), "Kafka Server started") })
				wantText(t, broker{address: n.Addr}.tool(t, "kafka-configs --describe --all --broker 1"),
					"  log.retention.minutes="+value+" ")
				wantText(t, p.Log(), warning)
				p.Kill(t)
			}
		})
	}
}
