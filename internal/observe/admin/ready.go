package admin

import (
	"fmt"
	"net/http"
	"slices"
	"time"

	"tidemark/internal/storage/logdir"
)

// Health holds what /ready asks. The functions are called at any time from the opening of the port to its closing.
type Health struct {
	// Ready reports whether the start has ended and the stop has not begun.
	Ready func() bool
	// Trouble returns why the node cannot serve, or "" if it can or is only loading its logs.
	Trouble func() string
	Dirs    *logdir.Set
	// MetadataFailure returns an error if the directory of the metadata log is offline. It is called only while Ready.
	MetadataFailure func() error
	// Remarks returns a line for each problem that Dirs does not know. It is called only while Ready.
	Remarks func() []string
}

// answerReady answers 200 while the node serves clients, and lists offline log directories and broken links. It
// answers 503 if no log directory is online or that of the metadata log is not, and during the start, when it also
// reports the progress of loading.
func (p *Port) answerReady(w http.ResponseWriter, r *http.Request) {
	mayReadNames := p.mayReadNames(r) // in every state, so that a wrong token is always audited
	h := p.o.Health
	if trouble := h.Trouble(); trouble != "" {
		notReady(w, trouble)
		return
	}
	if !h.Ready() {
		notReady(w, progress(h.Dirs.Loading()))
		return
	}
	if trouble := h.diskTrouble(); trouble != "" {
		notReady(w, trouble)
	} else {
		_, _ = fmt.Fprintln(w, "ready")
	}
	if mayReadNames {
		for _, line := range h.problems() {
			_, _ = fmt.Fprintln(w, line)
		}
	}
}

func notReady(w http.ResponseWriter, why string) {
	http.Error(w, "not ready: "+why, http.StatusServiceUnavailable)
}

func progress(l logdir.Loading) string {
	text := fmt.Sprintf("%d of %d partitions loaded", l.PartitionsDone, l.Partitions)
	if l.Bytes > 0 {
		text += fmt.Sprintf(", %d of %d bytes recovered", l.BytesDone, l.Bytes)
	}
	if l.Left > 0 {
		text += fmt.Sprintf(", %v left", l.Left.Round(time.Second))
	}
	return text
}

// diskTrouble returns the failure of a disk that keeps the node from serving, or "".
func (h Health) diskTrouble() string {
	switch {
	case !slices.ContainsFunc(h.Dirs.Directories(), func(d logdir.Directory) bool { return d.Err == nil }):
		return "no log directory is online"
	case h.MetadataFailure() != nil:
		return "the directory of the metadata log has failed"
	}
	return ""
}

// problems returns a line for everything that is out of order. The lines name directories and topics.
func (h Health) problems() (lines []string) {
	for _, d := range h.Dirs.Directories() {
		if d.Err != nil {
			lines = append(lines, fmt.Sprintf("log directory %s is offline: %v", d.Path, d.Err))
		}
	}
	lines = append(lines, h.Remarks()...)
	for _, link := range h.Dirs.BrokenLinks() {
		lines = append(lines, fmt.Sprintf("partition %s is offline: %v", link.Partition, link.Err))
	}
	return lines
}
