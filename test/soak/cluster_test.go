//go:build oracle

package soak

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/certs"
	"tidemark/test/harness/must"
	"tidemark/test/harness/node"
	"tidemark/test/harness/proc"
)

// properties shortens retention and expiry, so that an hour has as many rounds of them as months with the defaults.
const properties = `listener.security.protocol.map=SSL:SSL,CONTROLLER:SSL,SASL_SSL:SASL_SSL
inter.broker.listener.name=SSL
ssl.client.auth=required
sasl.enabled.mechanisms=SCRAM-SHA-256
listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:CN=node;User:CN=admin
offsets.topic.replication.factor=3
transaction.state.log.replication.factor=3
share.coordinator.state.topic.replication.factor=3
auto.create.topics.enable=false
tidemark.key.index.topics=*
tidemark.open.files=64
tidemark.scrub.interval.ms=5000
tidemark.scrub.sealed.interval.ms=20000
log.initial.task.delay.ms=1000
log.retention.check.interval.ms=2000
log.segment.delete.delay.ms=2000
log.cleaner.backoff.ms=2000
log.cleaner.delete.retention.ms=5000
log.roll.ms=8000
producer.id.expiration.ms=20000
producer.id.expiration.check.interval.ms=5000
transactional.id.expiration.ms=20000
transaction.remove.expired.transaction.cleanup.interval.ms=5000
transaction.state.log.num.partitions=3
offsets.topic.num.partitions=3
offsets.retention.minutes=1
offsets.retention.check.interval.ms=5000
share.coordinator.state.topic.num.partitions=3
share.coordinator.state.topic.prune.interval.ms=5000
share.coordinator.cold.partition.snapshot.interval.ms=10000
group.initial.rebalance.delay.ms=0
group.streams.initial.rebalance.delay.ms=0
metadata.log.max.snapshot.interval.ms=15000
metadata.log.segment.ms=20000
metadata.max.retention.ms=30000
leader.imbalance.check.interval.seconds=10
connections.max.idle.ms=60000
remote.log.storage.system.enable=true
remote.log.manager.task.interval.ms=2000
remote.log.storage.manager.class.name=io.aiven.kafka.tieredstorage.RemoteStorageManager
rsm.config.storage.backend.class=io.aiven.kafka.tieredstorage.storage.filesystem.FileSystemStorage
rsm.config.chunk.size=65536
rlmm.config.remote.log.metadata.topic.num.partitions=3
rlmm.config.remote.log.metadata.topic.replication.factor=3`

// cluster is three processes with TLS, ACLs, two log directories each, and tiered storage.
type cluster struct {
	nodes     []*node.Node
	saslAddrs []string
	adminTLS  *tls.Config
	token     string // of the admin port
	bucket    string
}

func startCluster(t *testing.T) *cluster {
	ca := certs.NewCA(t)
	c := &cluster{adminTLS: ca.ClientConfig(ca.Issue(t, "admin")), token: rand.Text() + rand.Text(), bucket: t.TempDir()}
	settings := ca.Settings(t, certs.PEM, ca.Issue(t, "node"))
	for line := range strings.SplitSeq(properties, "\n") {
		key, value, _ := strings.Cut(line, "=")
		settings[key] = value
	}
	for _, prefix := range []string{"group.consumer.", "group.share.", "group.streams."} {
		settings[prefix+"min.heartbeat.interval.ms"], settings[prefix+"heartbeat.interval.ms"] = "500", "500"
		settings[prefix+"min.session.timeout.ms"], settings[prefix+"session.timeout.ms"] = "8000", "8000"
	}
	settings["rsm.config.storage.root"] = c.bucket
	settings["tidemark.remote.cache.bytes"] = fmt.Sprint(remoteCacheBytes)
	settings["tidemark.admin.token.file"] = certs.File(t, []byte(c.token))

	var voters []string
	for id := 1; id <= 3; id++ {
		n := node.New(t, node.Binary{Env: []string{"GOGC=100"}}, settings)
		saslAddr := n.NewAddr()
		n.Name, n.Settings["node.id"] = fmt.Sprint("node ", id), fmt.Sprint(id)
		n.Settings["log.dirs"] = n.Dir() + "/a," + n.Dir() + "/b"
		n.Settings["advertised.listeners"] = "SSL://" + n.Addr + ",SASL_SSL://" + saslAddr
		n.Settings["listeners"] = n.Settings["advertised.listeners"] + ",CONTROLLER://" + n.ControllerAddr
		c.nodes, c.saslAddrs = append(c.nodes, n), append(c.saslAddrs, saslAddr)
		voters = append(voters, fmt.Sprint(id, "@", n.ControllerAddr))
	}
	for _, n := range c.nodes {
		n.Settings["controller.quorum.voters"] = strings.Join(voters, ",")
		n.Launch(t)
	}
	for _, n := range c.nodes {
		n.AwaitReady(t)
	}
	return c
}

// connect returns a client of a super user, which the caller must close.
func (c *cluster) connect(options ...kgo.Opt) *kgo.Client {
	return must.Value(kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(c.nodes[0].Addr), kgo.DialTLSConfig(c.adminTLS),
		kgo.MetadataMinAge(time.Second / 4), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerBatchMaxBytes(32 << 10), kgo.FetchMaxWait(time.Second), kgo.UnknownTopicRetries(20)}, options...)...))
}

// get reads a page of the admin port.
func (c *cluster) get(ctx context.Context, n *node.Node, path string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, proc.Timeout)
	defer cancel()
	request := must.Value(http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.AdminAddr+path, nil))
	request.Header.Set("Authorization", "Bearer "+c.token)
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s: %s", path, response.Status)
	}
	body, err := io.ReadAll(response.Body)
	return string(body), err
}
