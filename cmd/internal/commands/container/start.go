package container

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/output/logformat"
	"tidemark/internal/broker"
	"tidemark/internal/config"
	"tidemark/internal/storage/format/checkpoint"
)

// Commands run in /, so relative paths from Confluent's image need the working directory /home/appuser. Bitnami's
// setup.sh writes no file here, because the broker formats its own directories. Scripts in /docker-entrypoint-initdb.d
// run before the first startup. kafka-server-start.sh FILE --override key=value ignores the variables.

func (c *commands) start(ctx context.Context, edited string) error {
	if err := c.runInitScripts(ctx); err != nil { // first, because the scripts may write settings
		return err
	}
	s, err := c.load(ctx, edited)
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(s.ignored)) {
		c.log.Warn("setting has no effect", "name", name, "reason", s.ignored[name])
	}
	if err := logformat.Format("").Check(); err != nil {
		c.log.Warn("setting has no effect", "name", logformat.Variable, "reason", err)
	}
	for _, warning := range s.warnings {
		c.log.Warn(warning)
	}
	if os.Getpid() == 1 {
		go reapOrphans()
	}
	c.keepConvention(ctx, s)
	ready := func(b *broker.Broker) {
		c.createTopics(ctx, s, b.Addresses()[max(s.plainListener, 0)])
		for _, address := range s.controllerAddresses { // some health checks probe the controller's port
			// The port is in use if the node has turned out to be one of several controllers.
			if err := holdPort(address, warnOfRequests(c.log)); err != nil && !errors.Is(err, syscall.EADDRINUSE) {
				c.log.Warn("cannot open the controller port", "error", err)
			}
		}
		PrintStartupLines(c.env, s.nodeID)
	}
	if strings.HasPrefix(s.zooKeeper, "localhost:") {
		return c.serveWithLocalZooKeeper(ctx, s, ready)
	}
	return c.serve(ctx, s, ready)
}

func (c *commands) serve(ctx context.Context, s *startConfig, ready func(*broker.Broker)) error {
	err := c.format(s)
	if err == nil {
		err = c.run(ctx, c.env, broker.Options{Properties: s.properties, ClusterID: s.clusterID, LogLevel: s.logLevel,
			FirstUsers: s.scramUsers}, ready)
	}
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) {
		return fmt.Errorf("%w\nuser %d must be able to write to %s: mount a volume there that belongs to this user, or run "+
			"the container as the volume's owner (user: 1001 if bitnami/kafka wrote it; user: root if wurstmeister/kafka "+
			"wrote it or Docker created the directory)", err, os.Getuid(), strings.Join(config.LogDirs(s.properties), ", "))
	}
	if errors.As(err, new(*checkpoint.ZooKeeperError)) {
		return fmt.Errorf("%w\nif the data is not needed, use an empty volume", err)
	}
	return err
}

// PrintStartupLines prints the lines of Kafka's log that test libraries and scripts wait for.
func PrintStartupLines(env *cli.Env, nodeID int32) {
	for _, line := range []struct{ class, text string }{
		{"BrokerLifecycleManager", "The broker has been unfenced. Transitioning from RECOVERY to RUNNING."},
		{"KafkaServer", "started"},
	} {
		logLine(env, "kafka.server."+line.class, fmt.Sprintf("[%s id=%d] %s", line.class, nodeID, line.text))
	}
	logLine(env, "kafka.server.KafkaRaftServer", fmt.Sprintf("[KafkaRaftServer nodeId=%d] Kafka Server started", nodeID))
}

func logLine(env *cli.Env, source, text string) { cli.Log(env.Stdout, env.Now(), "INFO", source, text) }

// holdPort keeps a port open until the process ends, and closes every connection after inspect has returned.
func holdPort(address string, inspect func(net.Conn)) error {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			inspect(conn)
			_ = conn.Close()
		}
	}()
	return nil
}
