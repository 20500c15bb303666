//go:build linux && (oracle || long)

package bench

import (
	"net"
	"strconv"
	"testing"

	"tidemark/test/harness/node"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/proc"
)

// contender is a broker that is measured.
type contender struct {
	name string
	// start starts a server over dir on a port of the loopback interface and returns at once.
	start func(b *testing.B, dir string, port int) *proc.Process
}

// contenders are Kafka and Tidemark, in the order of their turns, with the same settings beside their defaults.
func contenders(b *testing.B, settings map[string]string) []contender {
	return []contender{
		kafkaWith(oracle.Get(b, oracle.Version), settings), tidemarkAt("Tidemark", proc.Tidemark(b), settings),
	}
}

func kafkaWith(k *oracle.Kafka, settings map[string]string) contender {
	return contender{"Kafka", func(b *testing.B, dir string, port int) *proc.Process {
		return k.Plain(b, dir, port, settings)
	}}
}

// tidemarkAt is the contender with the given binary. It flushes as Kafka does.
func tidemarkAt(name, tidemark string, settings map[string]string) contender {
	return tidemarkWithOwnDefaults(name, tidemark, node.FlushingAsKafka(settings))
}

func tidemarkWithOwnDefaults(name, tidemark string, settings map[string]string) contender {
	return contender{name, func(b *testing.B, dir string, port int) *proc.Process {
		args := []string{"serve", "--data", dir, "--listen", loopback(port), "--log-level", "warn",
			"--set", "tidemark.admin.listener=" + loopback(0)}
		for key, value := range settings {
			args = append(args, "--set", key+"="+value)
		}
		return proc.Start(b, "tidemark", tidemark, args...)
	}}
}

// quickRetention are settings with which files of topics that are written at full speed stay few.
var quickRetention = map[string]string{"log.retention.check.interval.ms": "1000", "log.initial.task.delay.ms": "1000"}

func loopback(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

// onFreePort starts a contender on a free port.
func (c contender) onFreePort(b *testing.B, dir string) (p *proc.Process, addr string) {
	port := proc.FreePorts(b, 1)[0]
	return c.start(b, dir, port), loopback(port)
}
