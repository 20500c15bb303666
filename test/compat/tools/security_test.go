package tools

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/config"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/recording"
)

// The script removes all its ACLs again, so the tools run it one after the other.
func TestACLsTool(t *testing.T) {
	c := startComparison(t, map[string]string{"authorizer.class.name": config.StandardAuthorizer,
		"super.users": "User:ANONYMOUS"})
	c.mask = func(_ command, _ tool, r proc.Result) output {
		// Without a terminal both tools fail after the prompt, Kafka's with a NullPointerException.
		r.Stdout, _, _ = strings.Cut(r.Stdout, "(y/n)\n")
		return newOutput(r, unorderedACLs)
	}
	run := func(line string, tool tool, b *broker) output {
		cmd := parse(line)
		o := c.output(cmd, tool, b)
		if o.Exit == 0 && !cmd.readOnly() {
			c.awaitACLs(b)
		}
		return o
	}
	lines := readScript(t, "acls.tsv")
	want := make([]output, len(lines))
	for i, line := range lines {
		if !parse(line).once {
			key := line[strings.Index(line, "kafka-acls"):]
			want[i] = recording.Value(t, c.recording, key, func() output { return run(line, kafkaTool, c.kafka) })
		}
	}
	compare := func(tool tool, b *broker) {
		for i, line := range lines {
			cmd, got := parse(line), run(line, tool, b)
			d := diff("Kafka", tool.name+" against "+b.Name, want[i], got)
			if cmd.once { // makes the change of the line before it, which only Kafka's tool accepts
				d = diff("success", tool.name, output{}, output{Exit: got.Exit})
			} else if cmd.rejects != "" && !tool.java {
				d = c.expectation(cmd, b)
			}
			if d != "" {
				t.Errorf("%s\n%s", line, d)
			}
		}
	}
	compare(tidemarkTool, c.tidemark)
	if recording.Live {
		compare(tidemarkTool, c.kafka)
		compare(kafkaTool, c.tidemark)
	}
}

// awaitACLs returns when the broker has applied all earlier changes: it adds and removes an ACL, and waits for both.
func (c *comparison) awaitACLs(b *broker) {
	c.setUp(b, "kafka-acls ADDR --group last --add --allow-principal User:a")
	c.setUp(b, "kafka-acls ADDR --group last --list => User:a")
	c.setUp(b, "kafka-acls ADDR --group last --remove --force --allow-principal User:a")
	c.setUp(b, "kafka-acls ADDR --group last --list => ^$")
}

// unorderedACLs removes the order that Kafka's tool takes from hash tables. Each entry keeps the heading above it, and
// each heading keeps the indentation of its first entry.
func unorderedACLs(text string) []string {
	lines, heading := commonLines(text), 0
	for i, line := range lines {
		if start, list, ok := strings.Cut(line, "only supports operations "); ok {
			lines[i] = fmt.Sprint(start, slices.Sorted(strings.SplitSeq(strings.Trim(list, "[]"), ", ")))
		} else if indent, entry, ok := strings.Cut(line, "\t(principal="); ok {
			lines[heading] += indent
			lines[i] = lines[heading] + entry
		} else {
			heading = i
		}
	}
	slices.Sort(lines)
	return lines
}

// deniedRequest matches the message of a ClusterAuthorizationException, in which Kafka describes the connection.
var deniedRequest = regexp.MustCompile(`(Request Request\(|Cluster authorization failed).*`)

func TestAuthorizationErrors(t *testing.T) {
	c := startComparison(t, map[string]string{"authorizer.class.name": config.StandardAuthorizer,
		"allow.everyone.if.no.acl.found": "true"})
	c.mask = func(_ command, _ tool, r proc.Result) output {
		return newOutput(r, commonLines).replace(deniedRequest, "(denied)")
	}
	c.runScript("refused.tsv")
}

// The tools exit at once if a broker rejects their login, with Kafka's messages.
func TestRefusedLogins(t *testing.T) {
	const security = "org.apache.kafka.common.security."
	c := newComparison(t, map[string]string{
		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
		"sasl.enabled.mechanisms":        "PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config": security +
			`plain.PlainLoginModule required user_alice="right";`,
	})
	for _, b := range c.brokers() {
		listeners := "PLAINTEXT://" + b.Addr + ",SASL_PLAINTEXT://" + b.secondAddr
		b.Settings["advertised.listeners"], b.Settings["listeners"] = listeners, listeners+",CONTROLLER://"+b.ControllerAddr
		b.Start(t)
	}
	for mechanism, module := range map[string]string{"PLAIN": "plain.Plain", "SCRAM-SHA-512": "scram.Scram"} {
		c.writeFile(mechanism, "security.protocol=SASL_PLAINTEXT\nsasl.mechanism="+mechanism+"\nsasl.jaas.config="+
			security+module+`LoginModule required username="alice" password="wrong";`)
	}
	c.mask = func(_ command, tool tool, r proc.Result) output {
		if tool.java { // Java looks up the name of the address
			r.Stderr = strings.ReplaceAll(r.Stderr, "(localhost/", "(/")
		}
		return newOutput(r, commonLines)
	}
	c.runScript("logins.tsv")
}
