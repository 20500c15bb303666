package why_test

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/tooltest"
	"tidemark/internal/config"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/observe/why"
	"tidemark/internal/offline/target"
	"tidemark/internal/security/auth"
	"tidemark/internal/serve/incident"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

func commandsOf(findings ...why.Finding) (commands []string) {
	for _, f := range findings {
		for line := range strings.SplitSeq(f.Advice, "\n") {
			if command, ok := strings.CutPrefix(line, why.CommandIndent); ok {
				commands = append(commands, command)
			}
		}
	}
	return commands
}

// paste lets a real shell split a command, and runs it against the broker. It must succeed.
func (w *fixture) paste(command string) string {
	w.Helper()
	words := must.Value(exec.Command("sh", "-c", `tidemark() { printf '%s\0' "$@"; }; `+command).Output())
	args := strings.Split(strings.TrimSuffix(string(words), "\x00"), "\x00")
	out := must.Value(os.CreateTemp(w.TempDir(), "")) // unlike a buffer, it allows concurrent writes
	defer out.Close()
	status := tooltest.Run(w.Context(), &tooltest.Env{Stdout: out, Stderr: out, Now: time.Now,
		ClientOptions: []kgo.Opt{kgo.Dialer(w.network.DialContext)}}, args[0], args[1:]...)
	text := string(must.Value(os.ReadFile(out.Name())))
	// The advice for a reset is to stop the consumers first, which the scenarios do not do.
	if status != 0 && !strings.Contains(text, "can only be reset if the group") {
		w.Errorf("%s: status %d\n%s", command, status, text)
	}
	w.Logf("$ %s\n%s", command, text)
	return text
}

func (w *fixture) startWithAuthorizer() {
	tokenFile := w.TempDir() + "/token"
	w.must(os.WriteFile(tokenFile, []byte(token), 0o600))
	w.start("authorizer.class.name="+config.StandardAuthorizer, "allow.everyone.if.no.acl.found=true",
		"tidemark.admin.token.file="+tokenFile)
	w.create(1)
	w.awaitCoordinator()
}

// startWithACLs leaves the client no permission on topics, groups and transactional ids, but lets it change ACLs.
func (w *fixture) startWithACLs() {
	w.startWithAuthorizer()
	w.done(w.admin.CreateACLs(w.Context(), kadm.NewACLs().Topics("*").Groups("*").TransactionalIDs("*").
		Allow("User:other").Operations(kadm.OpDescribe).ResourcePatternType(kadm.ACLPatternLiteral)))
}

// revokeAll deletes the client's ACLs and returns them.
func (w *fixture) revokeAll() []kmsg.DeleteACLsResponseResultMatchingACL {
	return w.send(&kmsg.DeleteACLsRequest{Version: 2, Filters: []kmsg.DeleteACLsRequestFilter{{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Principal: new("User:ANONYMOUS"), Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}}}).(*kmsg.DeleteACLsResponse).Results[0].MatchingACLs
}

// describe sends the first request of a client that uses a resource.
func (w *fixture) describe(r auth.Resource) {
	if r.Type == auth.TopicType {
		w.send(&kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{{Topic: &r.Name}}})
		return
	}
	request := &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: r.Name}
	if r.Type == auth.TransactionalIDType {
		request.CoordinatorType = 1
	}
	w.send(request)
}

func TestACLAdviceGrantsOnePermission(t *testing.T) {
	onTopic := []auth.Operation{auth.Read, auth.Write, auth.Describe}
	onGroup, onID := []auth.Operation{auth.Read, auth.Describe}, []auth.Operation{auth.Write, auth.Describe}
	simulate(t, true, func(t *testing.T, w *fixture) {
		w.startWithACLs()
		defer w.node.Stop(w)
		for r, operations := range map[auth.Resource][]auth.Operation{
			auth.Topic("orders"): onTopic, auth.Topic("--cluster"): onTopic, auth.Topic("a."): onTopic,
			auth.Group("a,*"): onGroup, auth.Group(`it's $HOME "; b`): onGroup, auth.TransactionalID("-x=y"): onID,
			auth.Topic("*"): nil, auth.Topic("^a.*"): nil, auth.Group("*"): nil, auth.TransactionalID("*"): nil,
			auth.Group(" *"): nil, auth.Group("a\u00a0"): nil, auth.Group("a\n  b"): nil, auth.Group("a\xff"): nil,
		} {
			w.describe(r)
			findings := w.askBroker().Findings
			commands := commandsOf(findings...)
			if len(findings) != 1 || len(commands) != len(operations) {
				t.Fatalf("%q: want %d commands in %+v", r, len(operations), findings)
			}
			for i, command := range commands {
				w.paste(command)
				if left := w.askBroker().Findings; len(left) > 0 {
					t.Errorf("%s leaves %+v", command, left)
				}
				if got := w.revokeAll(); len(got) != 1 || got[0].ResourceName != r.Name ||
					auth.ResourceType(got[0].ResourceType) != r.Type || auth.Operation(got[0].Operation) != operations[i] ||
					got[0].ResourcePatternType != kmsg.ACLResourcePatternTypeLiteral {
					t.Errorf("%s grants %+v", command, got)
				}
			}
			w.node.Stop(w) // to forget the incident
			w.node.Start(w)
		}
	})
}

func TestProducerFollowsACLAdvice(t *testing.T) {
	simulate(t, true, func(t *testing.T, w *fixture) {
		w.startWithACLs()
		w.describe(auth.Topic(w.topic))
		w.question.Area = why.Producers
		w.paste(commandsOf(w.askBroker().Findings...)[1])
		w.must(w.client().ProduceSync(w.Context(), &kgo.Record{Topic: w.topic}).FirstErr())
		if w.fetch(11, 0, kib).Topics[0].Partitions[0].ErrorCode == 0 {
			t.Error("the producer may read too")
		}

		w.paste("tidemark kafka-acls --add --deny-principal 'User:*' --operation Read --topic ord " +
			"--resource-pattern-type prefixed --bootstrap-server " + w.address)
		w.question.Area = why.Consumers
		if all := w.askBroker().Findings; len(all) != 1 || commandsOf(all...) != nil ||
			!strings.Contains(all[0].Advice, "User:*") {
			t.Errorf("want the ACL that denies it, and no command: %+v", all)
		}
	})
}

func TestACLAdviceInACluster(t *testing.T) {
	ask := func(user string, readOnly bool) []string {
		m := newMadeUp(t)
		for id := range int32(2) {
			m.replay(&metadata.RegisterBrokerRecord{BrokerID: 2 + id,
				EndPoints: []metadata.Endpoint{{Name: "L", Host: "::1", Port: uint16(9092 + id), SecurityProtocol: 3}}})
		}
		m.happens(incident.Subject{Kind: incident.Denied, Operation: auth.Read, Resource: auth.Topic("a"),
			Principal: auth.Principal{Type: "User", Name: user}})
		m.silence(2, os.ErrDeadlineExceeded, false)
		m.Image, m.Nodes[1].ReadOnly = m.delta.Image(), readOnly
		return commandsOf(why.DiagnoseSurvey(&m.Cluster, why.Question{}).Findings...)
	}
	const want = "tidemark kafka-acls --bootstrap-server '[::1]:9093' --command-config admin.properties --add " +
		"--allow-principal 'User:CN=a b,O=c' --operation Read --topic a"
	if got := ask("CN=a b,O=c", false); !slices.Equal(got, []string{want}) {
		t.Errorf("got %q", got)
	}
	if got := slices.Concat(ask("*", false), ask("admin ", false), ask("a", true)); len(got) > 0 {
		t.Errorf("harmful or useless commands: %q", got)
	}
}

func TestResetAdviceMovesOnlyItsPartition(t *testing.T) {
	simulate(t, true, func(t *testing.T, w *fixture) {
		w.topic, w.group = "-a", "--all-groups"
		w.create(2)
		w.commit(5)
		w.paste(strings.Replace(commandsOf(w.askBroker().Findings...)[0], "--dry-run", "--execute", 1))
		if got := must.Value(w.admin.FetchOffsets(w.Context(), w.group))[w.topic]; len(got) != 1 || got[0].At != 0 {
			t.Errorf("the group has %+v", got)
		}
	})
}

// The coordinator would end the transaction after its timeout, so the question has a later time than the broker.
func TestTransactionAdviceEndsIt(t *testing.T) {
	simulate(t, true, func(t *testing.T, w *fixture) {
		w.topic = "-a"
		w.create(1)
		w.beginTransaction(time.Now())
		settings := must.Value(target.NewSettings(vfs.OS(), w.config, nil))
		ask := func(dir string) []string {
			return commandsOf(askFiles(t, dir, settings, time.Now().Add(time.Hour), w.question).Findings...)
		}
		alone := t.TempDir() + "/-a-0" // without the coordinator's log, the transactional id is unknown
		w.must(os.CopyFS(alone, os.DirFS(w.folder())))
		commands := append(ask(alone), ask(w.dir)...)
		for _, command := range commands {
			w.paste(strings.Replace(command, "HOST:PORT", w.address, 1))
		}
		if left := ask(w.dir); len(commands) != 3 || len(left) > 0 {
			t.Errorf("%q leave %q", commands, left)
		}
	})
}

func TestGroupToolEscapesNames(t *testing.T) {
	simulate(t, true, func(t *testing.T, w *fixture) {
		w.group = "a\x1b[2J\u202e"
		w.create(1)
		w.commit(0)
		tool := "tidemark kafka-consumer-groups --bootstrap-server " + w.address
		for _, flags := range []string{" --list", " --list --state", " --describe --all-groups"} {
			if out := w.paste(tool + flags); !strings.Contains(out, `a\u001b[2J\u202e`) || strings.Contains(out, "\x1b") {
				t.Errorf("%s prints %q", flags, out)
			}
		}
		out := w.paste(tool + " --reset-offsets --all-groups --all-topics --to-current --dry-run --export")
		if !strings.Contains(out, w.group) {
			t.Errorf("--from-file cannot read %q", out)
		}
	})
}
