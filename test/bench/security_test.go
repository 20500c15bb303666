//go:build linux && (oracle || long)

package bench

import (
	"crypto/tls"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/config"
	"tidemark/record"
	"tidemark/test/harness/certs"
	"tidemark/test/harness/node"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/proc"
)

// ACLs cost less than the machine's speed drifts in a second, and less than two processes of one binary can differ.
// The turns are therefore short, and both brokers are replaced several times.
const (
	aclCount  = 1000
	aclStarts = 6
	aclRounds = 16 // for each start
	aclTurn   = 100 * time.Millisecond
	tlsRounds = 12
	tlsTurn   = time.Second
	// Left to themselves, the two brokers would choose different key sizes.
	tlsSuite = tls.TLS_AES_128_GCM_SHA256
)

// BenchmarkSecurity measures the CPU time that ACLs and TLS cost.
//
//	make bench-kafka BENCHFLAGS="-cases security"
func BenchmarkSecurity(b *testing.B) {
	s := newSession(b)
	if !s.wants("security") {
		return
	}
	s.steps, s.planned = 2, 2*time.Minute+*warmFlag
	s.publish("security", costTable(append(s.aclCosts(), s.tlsCost())))
}

func (s *session) check(err error) {
	s.b.Helper()
	if err != nil {
		s.b.Fatal(err)
	}
}

// aclCosts uses the smallest requests, because a check has its largest share in them.
func (s *session) aclCosts() []cost {
	stored := data{"shop.orders.stored", 1, kept, 10_000, 1, 100, false}
	loads := []load{
		produce("produce of one record", scratch("shop.orders.new", 1), 1, 1, 100, record.None),
		randomFetches("fetch of one record", stored), lookUps("timestamp lookup", stored, 4),
	}
	var costs []cost
	for _, l := range loads {
		costs = append(costs, cost{What: l.name + ", 1 000 ACLs", Against: "no authorizer", Unit: "µs"})
	}
	s.step++
	for start := range aclStarts {
		s.say("ACLs: start %d of %d", start+1, aclStarts)
		for i, rounds := range s.withAndWithoutACLs(loads) {
			costs[i].Rounds = append(costs[i].Rounds, rounds...)
		}
		s.done += 80 * time.Second / aclStarts
	}
	return costs
}

// withAndWithoutACLs starts two brokers and returns the rounds of each load.
func (s *session) withAndWithoutACLs(loads []load) (rounds [][]costRound) {
	p, err := newPair("open", "guarded")
	s.check(err)
	defer p.close(s.b)
	open, guarded := p.rigs[0], p.rigs[1]
	const authorizer = "--set=authorizer.class.name=" + config.StandardAuthorizer
	serve := func(dir string, flags ...string) (*proc.Process, string) {
		n := node.NewStandalone(s.b, node.Binary{Flags: flags}, map[string]string{"log.dirs": dir})
		n.Start(s.b)
		return n.Process(), n.Addr
	}
	setup, addr := serve(guarded.dir, authorizer, "--set=super.users=User:ANONYMOUS")
	until(s.b, addr, manyACLs(), func(r *kmsg.CreateACLsResponse) (code int16) {
		for _, result := range r.Results {
			code |= result.ErrorCode
		}
		return code
	})
	setup.Stop(s.b) // a super user would skip the ACLs
	open.process, open.addr = serve(open.dir)
	guarded.process, guarded.addr = serve(guarded.dir, authorizer)
	refused, err := ask[*kmsg.ListOffsetsResponse](dial(s.b, guarded.addr), listOffsetsRequest("other", base))
	if err != nil || refused.Topics[0].Partitions[0].ErrorCode != kerr.TopicAuthorizationFailed.Code {
		s.b.Fatalf("the ACLs are not in force: %+v, %v", refused, err)
	}
	undo, err := apart(max(0, *pinFlag), p.rigs...)
	s.check(err)
	defer func() { s.check(undo()) }()
	for _, l := range loads {
		for _, r := range p.rigs {
			s.check(r.prepare(s.ctx, l.data))
			s.turn(r, l, 3*aclTurn)
		}
		rounds = append(rounds, s.alternate(p, l, "cpuMicrosPerOperation", aclRounds, aclTurn))
	}
	return rounds
}

// manyACLs lets the client use the topics that begin with "shop.orders.". A tenth of the other ACLs apply to the same
// topics, by name, prefix or wildcard. The rest are on similar names, and some of them deny the client.
func manyACLs() *kmsg.CreateACLsRequest {
	r := kmsg.NewPtrCreateACLsRequest()
	r.Version = 3
	shared := []string{"shop.orders.", "*", "shop.", "shop.orders.new", "shop.orders.", "shop.orders.stored"}
	for i := range aclCount {
		acl := kmsg.CreateACLsRequestCreation{ResourceType: kmsg.ACLResourceTypeTopic, Host: "*",
			ResourceName: fmt.Sprintf("shop.orders.%d-%d", i%7, i), Principal: fmt.Sprint("User:app", i),
			ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral, Operation: kmsg.ACLOperationAll,
			PermissionType: kmsg.ACLPermissionTypeAllow}
		if i%2 == 0 {
			acl.ResourcePatternType = kmsg.ACLResourcePatternTypePrefixed
		}
		if i < aclCount/10 {
			acl.ResourceName = shared[i%len(shared)]
		}
		if i == 0 || i >= aclCount*9/10 {
			acl.Principal = "User:ANONYMOUS"
		}
		if i%5 == 4 {
			acl.PermissionType = kmsg.ACLPermissionTypeDeny
		}
		r.Creations = append(r.Creations, acl)
	}
	return r
}

// tlsCost fills a topic through a plain listener and reads it through an encrypted one.
func (s *session) tlsCost() cost {
	s.step++
	p, err := newPair("Kafka", "Tidemark")
	s.check(err)
	defer p.close(s.b)
	ca := certs.NewCA(s.b)
	l := consume("consume over TLS", data{storedTopic, 1, kept, 250, 1000, 1024, false}, 1)
	for _, r := range p.rigs {
		encrypted := s.startWithTLS(r, ca)
		s.check(r.prepare(s.ctx, l.data))
		r.addr, r.tls = encrypted, ca.ClientConfig(nil)
		r.tls.ServerName = "localhost"
		r.tls.VerifyConnection = func(c tls.ConnectionState) error {
			if c.CipherSuite != tlsSuite {
				return fmt.Errorf("%s chose %s", r.name, tls.CipherSuiteName(c.CipherSuite))
			}
			return nil
		}
	}
	for i, warm := range []time.Duration{*warmFlag, *ownFlag} {
		s.say("TLS: warm %s up for %v", p.rigs[i].name, warm)
		s.turn(p.rigs[i], l, warm)
		s.done += warm
	}
	return cost{What: l.name, Against: "Kafka", Unit: "s/GB",
		Rounds: s.alternate(p, l, "cpuSecondsPerGB", tlsRounds, tlsTurn)}
}

// startWithTLS starts a broker with a plain listener at r.addr, and returns the address of its TLS listener.
func (s *session) startWithTLS(r *rig, ca *certs.Certificate) string {
	ports := proc.FreePorts(s.b, 3)
	r.addr = loopback(ports[0])
	encrypted, controller := loopback(ports[1]), loopback(ports[2])
	listeners := "PLAINTEXT://" + r.addr + ",SSL://" + encrypted
	settings := with(ca.Settings(s.b, certs.PKCS12, ca.Issue(s.b, "broker")), "listeners", listeners,
		"advertised.listeners", listeners, "ssl.cipher.suites", tls.CipherSuiteName(tlsSuite))
	if r.name == "Kafka" {
		r.process = oracle.Get(s.b, oracle.Version).Plain(s.b, r.dir, ports[0], with(settings,
			"listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT",
			"listeners", listeners+",CONTROLLER://"+controller, "controller.quorum.voters", "1@"+controller))
	} else {
		args := []string{"serve", "--data", r.dir, "--log-level", "warn", "--set", "tidemark.admin.listener="}
		for key, value := range node.FlushingAsKafka(settings) {
			args = append(args, "--set", key+"="+value)
		}
		r.process = proc.Start(s.b, "tidemark", proc.Tidemark(s.b), args...)
	}
	r.process.WaitListening(s.b, r.addr)
	return encrypted
}

// alternate measures both brokers of a pair in each round. They take turns at going first, which cancels a drift.
func (s *session) alternate(p *pair, l load, figure string, rounds int, length time.Duration) []costRound {
	out := make([]costRound, rounds)
	for i := range out {
		for _, k := range []int{i % 2, 1 - i%2} {
			for out[i][k] == 0 { // on a busy machine, a short turn can pass without a response
				out[i][k] = float32(s.turn(p.rigs[k], l, length)[figure])
			}
		}
	}
	return out
}

func (s *session) turn(r *rig, l load, length time.Duration) figures {
	f, err := measure(s.ctx, r, l, length)
	s.check(s.ctx.Err())
	if err != nil {
		s.b.Fatalf("%s, %s: %v", l.name, r.name, err)
	}
	return f
}
