package clustercmd

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/base/lists"
	"tidemark/internal/broker/settings"
)

// While the journal exists, kafka-configs.sh before Kafka 4.0 cannot alter the cluster defaults. A service that
// restricts broker configs, such as MSK Express or Redpanda, is expected to reject the journal, so that only --throttle
// none works there.

// The journal is a set of cluster-wide dynamic broker configs. Brokers accept unknown keys, because a plugin might use
// them, but never reveal their values. So an entry is stored entirely in its key: the prefix, a kind, and fields, which
// are separated by slashes.
const journalPrefix = settings.JournalPrefix

// The kinds of entry, with their fields.
const (
	commandEntry  = "command"  // the words of the unfinished operation
	ownerEntry    = "owner"    // the id of the run that may make changes
	barrierEntry  = "barrier"  // a run's id and a sequence number; see syncContact
	throttleEntry = "throttle" // the value of --throttle
	moveEntry     = "move"     // topic, partition, original replicas, target replicas
	rateEntry     = "rate"     // broker, side, the rate that the operation has set
	cordonEntry   = "cordon"   // broker and, if it had one, its previous dynamic cordon in hexadecimal

	malformedEntry = "malformed" // stands for every other key with the prefix
)

// entry is a config key of the journal.
type entry string

func newEntry(kind string, fields ...any) entry {
	key := journalPrefix + kind
	for _, field := range fields {
		key += fmt.Sprint("/", field)
	}
	return entry(key)
}

func (e entry) fields() []string { return strings.Split(string(e), "/")[2:] }

func additions(entries ...entry) (edits []edit) {
	for _, e := range entries {
		edits = append(edits, set(string(e), "1"))
	}
	return edits
}

func removals(entries ...entry) (edits []edit) {
	for _, e := range entries {
		edits = append(edits, unset(string(e)))
	}
	return edits
}

// journal holds the cluster-wide dynamic configs, including those that are not entries.
type journal struct{ configs }

func (j journal) has(e entry) bool { return j.setOn(clusterDefault, string(e)) }

// wellFormed matches the entries that this version knows. Users are told to paste a command entry into a shell, so it
// must have no special characters.
var wellFormed = regexp.MustCompile("^" + regexp.QuoteMeta(journalPrefix) + "(" + strings.Join([]string{
	commandEntry + "/(" + rebalance + "|" + decommission + "|" + setFactor + `)(/[\w.-]+)*`,
	ownerEntry + `/\w+`,
	barrierEntry + `/\w+/\d+`,
	throttleEntry + `/(none|\d+)`,
	moveEntry + `/[\w.-]+/\d+(/\d+(-\d+)*){2}`,
	rateEntry + `/(-1|\d+)/(leader|follower)/\d+`,
	cordonEntry + `/\d+(/([0-9a-f]{2})*)?`,
}, "|") + ")$")

func (e entry) kind() string {
	kind, _, _ := strings.Cut(strings.TrimPrefix(string(e), journalPrefix), "/")
	if !wellFormed.MatchString(string(e)) || kind == moveEntry && entryOf(e.move()) != e {
		return malformedEntry
	}
	return kind
}

// entries returns the entries of some kinds, or of all, sorted.
func (j journal) entries(kinds ...string) (found []entry) {
	for key := range j.configs {
		if strings.HasPrefix(key, journalPrefix) && (kinds == nil || slices.Contains(kinds, entry(key).kind())) {
			found = append(found, entry(key))
		}
	}
	slices.Sort(found)
	return found
}

// replace returns the edits that make some entries the only ones of their kind.
func (j journal) replace(kind string, entries ...entry) []edit {
	return append(removals(lists.Without(j.entries(kind), entries)...), additions(entries...)...)
}

// command returns the unfinished operation, or "".
func (j journal) command() string {
	found := j.entries(commandEntry)
	if len(found) == 0 {
		return ""
	}
	return strings.Join(found[0].fields(), " ")
}

// throttle returns the --throttle of the unfinished operation, or 0.
func (j journal) throttle() (r rate) {
	if value := j.value(followerSide.rateKey()); hasMark(value) {
		_ = r.Set(value)
	}
	for _, e := range j.entries(throttleEntry) {
		_ = r.Set(e.fields()[0]) // the default applies if the number is out of range
	}
	return r
}

func entryOf(m move) entry {
	return newEntry(moveEntry, m.Topic, m.Index, cli.Join(m.From, "-"), cli.Join(m.To, "-"))
}

func (e entry) move() move {
	f := e.fields()
	return move{Topic: f[0], Index: parseID(f[1]), From: parseIDs(f[2]), To: parseIDs(f[3])}
}

// moves returns the moves that the operation has started or is about to start.
func (j journal) moves() (moves []move) {
	for _, e := range j.entries(moveEntry) {
		moves = append(moves, e.move())
	}
	return moves
}

func parseID(text string) int32 {
	id, _ := strconv.ParseInt(text, 10, 32)
	return int32(id)
}

func parseIDs(text string) (ids []int32) {
	for id := range strings.SplitSeq(text, "-") {
		ids = append(ids, parseID(id))
	}
	return ids
}
