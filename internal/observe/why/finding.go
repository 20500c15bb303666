package why

import (
	"fmt"

	"tidemark/internal/human"
	"tidemark/internal/human/printable"
	"tidemark/internal/kafka"
)

// Area is the question that a finding answers.
type Area string

// The areas.
const (
	Cluster     Area = "cluster"     // what is out of service, or about to be?
	Producers   Area = "producers"   // why can a producer not write?
	Controllers Area = "controllers" // is the controller quorum available and fault-tolerant?
	Consumers   Area = "consumers"   // why is a consumer stuck?
	Disks       Area = "disks"       // why is the disk full?
	Lookups     Area = "lookups"     // why is a lookup slow or surprising?
)

// areas is the order of findings of equal severity.
var areas = []Area{Controllers, Cluster, Producers, Consumers, Disks, Lookups}

// The severities of findings.
const (
	Error   = "error"   // clients are stuck or miss records, or no controller is active
	Warning = "warning" // time or space is wasted, or the cluster is weakened
	Note    = "note"    // common on healthy brokers, but it may answer a specific question
)

// Finding is one cause with its remedy. The JSON names are documented output and must not change.
type Finding struct {
	Type      string `json:"type"` // "cause"
	Area      Area   `json:"area"`
	Cause     string `json:"cause"` // such as "open-transaction"
	Severity  string `json:"severity"`
	Group     string `json:"group,omitempty"`
	Topic     string `json:"topic,omitempty"`
	Partition int32  `json:"partition"` // -1 if not specific to a partition
	// Headline summarizes the cause in one line.
	Headline string `json:"headline,omitempty"`
	// Sentence states the cause, and Advice what to do. Both are plain text that includes names chosen by clients.
	// Advice can have several lines; see [CommandIndent].
	Sentence string `json:"sentence"`
	Advice   string `json:"advice"`
	// Others counts the further partitions of the topic that have the same cause.
	Others int `json:"otherPartitions,omitempty"`
	// Nodes lists the affected nodes.
	Nodes []int32 `json:"nodes,omitempty"`
	// Files lists the paths of the files that the finding is about.
	Files []string `json:"files,omitempty"`
	// Step and Address say where a client's connection fails, for example at "tls".
	Step    string `json:"step,omitempty"`
	Address string `json:"address,omitempty"`

	Affects Scope `json:"affects,omitzero"`

	outage    bool  // sorts before other findings
	bytes     int64 // disk space involved, for ordering disk findings
	prominent bool  // the note is listed even if notes were not requested
	listing   listing
	mergeKey  string // of several selected findings with the same key, only the first is listed

	partitions []kafka.TopicPartition // affected in addition to Partition; -1 stands for any partition of the topic
	exactScope bool                   // Affects is not extended to other groups and topics
	// unknownScope marks a warning about one client whose group and topics are unknown. It is a note for each of them.
	unknownScope bool
	// restrict rewrites a finding about many partitions for some of them. It may be nil, and may return nil.
	restrict func(partitionFilter) *Finding

	explains []string // causes that are symptoms of this finding in its group, whatever their severity
	roots    []int    // the indexes of the findings that explain this one
}

// Report is the answer to a question.
type Report struct {
	Findings []Finding `json:"findings"` // the most urgent first
	Summary
}

// Summary says what a report covers.
type Summary struct {
	Type        string `json:"type"` // "summary"
	Partitions  int    `json:"partitions"`
	Groups      int    `json:"groups"`
	Bytes       int64  `json:"bytes"`
	BytesRead   int64  `json:"bytesRead"`
	HiddenNotes int    `json:"hiddenNotes"`
	// HiddenErrors counts the unlisted errors that may affect the selected group and topics: those in other areas, and
	// those of groups whose topics are unknown.
	HiddenErrors int `json:"hiddenErrors,omitempty"`
	// HiddenCauses holds those errors. They are kept apart from the findings, which determine the exit status.
	HiddenCauses []Finding `json:"hiddenCauses,omitempty"`
	// Brokers is zero for directories and read-only brokers.
	Brokers BrokerCount `json:"brokers,omitzero"`
	// States describes the group and the topics that the question selects.
	States []State `json:"states,omitempty"`
	// Connection describes how far a client got, if it reached a bootstrap server.
	Connection string `json:"connection,omitempty"`
	// Quorum describes the active controller and the voters, if the node is one of several controllers.
	Quorum string `json:"quorum,omitempty"`
	// Largest lists the largest topics of a running cluster and their retention, unless the question is narrower.
	Largest string `json:"largest,omitempty"`
	// Limits describes what cannot be checked with this kind of input, such as a directory instead of a running cluster.
	Limits []string `json:"limits,omitempty"`
	// Gaps describes what should have been examined but could not be.
	Gaps []string `json:"gaps,omitempty"`
}

// BrokerCount counts the registered brokers, excluding standbys.
type BrokerCount struct {
	Up    int `json:"up"`
	Total int `json:"total"`
}

func newFinding(severity, format string, args ...any) *Finding {
	return &Finding{Type: "cause", Severity: severity, Partition: -1, Sentence: printableLine(format, args...)}
}

func (f *Finding) advise(format string, args ...any) *Finding {
	f.Advice = printableLine(format, args...)
	return f
}

func (f *Finding) forPartition(topic string, partition int32) *Finding {
	f.Topic, f.Partition = topic, partition
	return f
}

// printableLine keeps clients from sending line breaks or escape sequences to the operator's terminal.
func printableLine(format string, args ...any) string {
	return printable.Line(fmt.Sprintf(format, args...))
}

func warnIf(serious bool) string {
	if serious {
		return Warning
	}
	return Note
}

func size(bytes int64) string { return human.FormatBytes(bytes) }

const numFmt = human.SentenceStyle
