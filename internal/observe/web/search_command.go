package web

import (
	"context"
	"encoding/hex"
	"math"
	"slices"
	"strings"
	"time"

	"tidemark/internal/cluster/suggestion"
	"tidemark/internal/human/printable"
	"tidemark/internal/human/shell"
	"tidemark/internal/offline/schemas"
)

// searchCommand is the command that selects the same records as a search.
type searchCommand struct {
	Command shell.Command // "" if a term has unprintable characters
	Secured bool          // the listener in the command requires SASL or TLS
}

func (s *Site) searchCommand(ctx context.Context, v *view) *searchCommand {
	server, secured := s.bootstrapServer()
	command := shell.Tidemark("log cat").Flag("--bootstrap-server", server)
	for _, topic := range v.topicPatterns() {
		command = command.Flag("--topic", topic)
	}
	if v.partition != unset {
		command = command.Flag("--partition", v.partition)
	}
	if v.from != unset {
		command = command.Flag("--from", v.timeFlag(v.from))
	}
	if v.to != unset {
		command = command.Flag("--to", v.timeFlag(v.to))
	}
	_, noSchemas := s.locate(ctx, schemas.Topic, 0)
	command = v.terms.addFlags(command, noSchemas == nil && v.terms.needSchemas())
	if !canBeCopied(string(command)) {
		command = ""
	}
	return &searchCommand{command, secured}
}

// bootstrapServer prefers the node that serves the page, because the metadata can list a failed broker as active.
func (s *Site) bootstrapServer() (address string, secured bool) {
	brokers := slices.Collect(s.o.Image().Brokers())
	if own := s.o.Image().Broker(s.o.Mux.Self()); own != nil {
		brokers = slices.Insert(brokers, 0, own)
	}
	return suggestion.BootstrapServer(slices.Values(brokers))
}

// canBeCopied is false for a no-break space too, which browsers copy as an ordinary one.
func canBeCopied(text string) bool {
	return printable.Line(text) == text && !strings.ContainsRune(text, '\u00a0')
}

// timeFlag never returns a plain number, which "log cat" may take for an offset.
func (v *view) timeFlag(ms int64) string {
	if ms == math.MaxInt64 {
		return latest
	}
	if text := datetime(time.UnixMilli(ms).In(v.now.Location())); v.meansExactly(text, ms) {
		return text
	}
	return "ms:" + itoa(ms)
}

func (t terms) addFlags(c shell.Command, decodes bool) shell.Command {
	switch {
	case t.KeyEquals == "":
	case t.KeyFormat == keyHex:
		c = c.Flag("--key-hex", t.KeyEquals)
	case t.KeyFormat == keyText && (decodes || !canBeCopied(t.KeyEquals)):
		// With --decode, --key-equals would also match decoded keys.
		c = c.Flag("--key-hex", hex.EncodeToString([]byte(t.KeyEquals)))
	default:
		c = c.Flag("--key-equals", t.KeyEquals)
	}
	if t.Key != "" {
		c = c.Flag("--key", t.Key)
	}
	if t.Text != "" {
		c = c.Flag("--grep", t.grep())
	}
	for _, text := range t.Headers {
		c = c.Flag("--header", text)
	}
	if t.Producers != "" {
		c = c.Flag("--producer", t.Producers)
	}
	if t.Invert {
		c = c.Add("--invert")
	}
	if !t.Committed {
		c = c.Flag("--isolation", readUncommitted)
	}
	if decodes {
		c = c.Add("--decode")
	}
	return c
}
