package why

import (
	"strings"
	"unicode/utf8"

	"tidemark/internal/cluster/suggestion"
	"tidemark/internal/human/printable"
	"tidemark/internal/human/shell"
	"tidemark/internal/kafka/metadata"
)

// CommandIndent begins each line of [Finding.Advice] that is a command.
const CommandIndent = "  "

// previewsPlan ends the advice that introduces a "tidemark cluster" command.
const previewsPlan = " This prints the plan, and --apply runs it:"

// adviceStep is a line of advice, and optionally the command that it introduces.
type adviceStep struct {
	text    string
	command shell.Command
}

func say(text string) adviceStep { return adviceStep{text: text} }

func suggest(text string, command shell.Command) adviceStep { return adviceStep{text, command} }

// recommend appends steps to the advice. Each command gets a line of its own, so that it can be pasted.
func (f *Finding) recommend(steps ...adviceStep) *Finding {
	for _, s := range steps {
		if f.Advice != "" {
			f.Advice += "\n"
		}
		f.Advice += printable.Line(s.text)
		switch command := string(s.command); {
		case command == "":
		case printable.Line(command) != command || strings.ContainsRune(command, utf8.RuneError):
			// With escapes or replacement characters, the command would act on the wrong name.
			f.Advice += " (the command is not shown, because a name in it has unprintable characters)"
		default:
			f.Advice += "\n" + CommandIndent + command
		}
	}
	return f
}

// toolCommand returns the start of a command line that connects to the cluster.
func (cs *clusterState) toolCommand(name string) shell.Command {
	address, secured := suggestion.BootstrapServer(cs.reachableBrokers)
	if cs.client != nil {
		address, secured = cs.client.Bootstrap, cs.client.Secured
	}
	return suggestion.ToolCommand(name, address, secured)
}

func (cs *clusterState) reachableBrokers(yield func(*metadata.Broker) bool) {
	for b := range cs.image.Brokers() {
		if n := cs.byID[b.ID]; (n == nil || !n.Unresponsive()) && !yield(b) {
			return
		}
	}
}

// explainPlaceholders adds a line of advice for each placeholder that the operator must fill in.
func (f *Finding) explainPlaceholders() {
	if strings.Contains(f.Advice, "--bootstrap-server "+suggestion.UnknownAddress) {
		f.recommend(say("Replace " + suggestion.UnknownAddress + " with the address of a broker."))
	}
	if strings.Contains(f.Advice, "--command-config "+suggestion.AdminConfig) {
		f.recommend(say(suggestion.AdminConfig +
			" is a placeholder for the file with an administrator's SASL or TLS settings."))
	}
}

func (cs *clusterState) setTopicConfigs(topic, configs string) shell.Command {
	return cs.toolCommand("kafka-configs").Add("--alter").Flag("--topic", topic).Flag("--add-config", configs)
}
