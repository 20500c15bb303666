package logcmd

import (
	"cmp"
	"fmt"
	"strings"

	"tidemark/internal/human"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/scan"
	"tidemark/internal/offline/target"
)

// scanExplanation is the result of --explain for one partition.
type scanExplanation struct {
	Type       string             `json:"type"` // "explain"
	Topic      string             `json:"topic"`
	Partition  int32              `json:"partition"`
	Source     string             `json:"source"`
	Indexes    []string           `json:"indexes"`
	LogBytes   int64              `json:"logBytes"`
	IndexBytes int64              `json:"indexBytes"`
	Unindexed  int64              `json:"unindexedSegments"`
	Scanned    int64              `json:"brokerScannedBytes,omitempty"`
	Requests   int64              `json:"requests,omitempty"`
	Fallback   bool               `json:"fallback,omitempty"`
	Store      *inspect.StoreCost `json:"store,omitempty"`
}

func explainScan(t target.Target, u *scan.Usage, store *inspect.StoreCost) scanExplanation {
	e := scanExplanation{Type: "explain", Topic: t.Topic, Partition: t.Partition, Source: "directory",
		Indexes: []string{}, LogBytes: u.LogBytes.Load(), IndexBytes: u.IndexBytes.Load(), Unindexed: u.Unindexed.Load(),
		Scanned: u.ScannedBytes.Load(), Requests: u.Requests.Load(), Fallback: u.Fallback.Load(), Store: store}
	if t.Source != nil {
		e.Source = "cluster"
	} else if t.OnlyInBucket() {
		e.Source = "bucket"
	}
	if u.KeyIndex.Load() {
		e.Indexes = append(e.Indexes, "key-index")
	}
	if u.Summary.Load() {
		e.Indexes = append(e.Indexes, "timestamp-summary")
	}
	if u.TimeIndex.Load() {
		e.Indexes = append(e.Indexes, "time-index")
	}
	return e
}

// printExplanations writes text to standard error, so that standard output has only the result.
func (o *options) printExplanations(all []scanExplanation, asJSON bool) {
	var total scanExplanation
	for _, e := range all {
		if asJSON {
			_ = o.Emit(e) // o.Stdout records write errors
			continue
		}
		fmt.Fprintf(o.Env.Stderr, "explain: %s-%d (%s): %s; %s\n", e.Topic, e.Partition, e.Source, e.indexesText(),
			e.bytesText())
		printStoreCost(o.Env.Stderr, e.Store)
		total.LogBytes, total.IndexBytes = total.LogBytes+e.LogBytes, total.IndexBytes+e.IndexBytes
		total.Scanned += e.Scanned
	}
	if len(all) > 1 && !asJSON {
		fmt.Fprintf(o.Env.Stderr, "explain: total: %s\n", total.bytesText())
	}
}

func (e scanExplanation) indexesText() string {
	text := "used " + cmp.Or(strings.ReplaceAll(strings.Join(e.Indexes, ", "), "-", " "), "no index")
	if e.Unindexed > 0 {
		text += "; scanned " + numFmt.Count(e.Unindexed, "segment") + " without a key index"
	}
	if e.Fallback {
		text += "; the broker supports only standard requests"
	}
	return text
}

func (e scanExplanation) bytesText() string {
	text := fmt.Sprintf("read %s of batches and %s of indexes", human.FormatBytes(e.LogBytes),
		human.FormatBytes(e.IndexBytes))
	if e.Requests > 0 {
		text += " in " + numFmt.Count(e.Requests, "request")
	}
	if e.Scanned > 0 {
		text += "; the cluster scanned " + human.FormatBytes(e.Scanned)
	}
	return text
}
