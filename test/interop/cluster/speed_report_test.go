//go:build oracle

package cluster_test

import (
	"fmt"
	"slices"
	"testing"

	"tidemark/test/harness/benchpage"
	"tidemark/test/harness/must"
	"tidemark/test/harness/repo"
)

// unmeasured fills the cell of a figure that the flags leave out.
const unmeasured = "–"

func medianAndRange(rounds []float64) (median float64, cell string) {
	if len(rounds) == 0 {
		return 0, unmeasured
	}
	all := slices.Sorted(slices.Values(rounds))
	median = all[len(all)/2]
	return median, fmt.Sprintf("%.2f (%.2f–%.2f)", median, all[0], all[len(all)-1])
}

const kafkaName = "Kafka"

func tableHead(subject, opponent string) []byte {
	return fmt.Appendf(nil, "\n| %s | figure | %s | Tidemark | ratio |\n|---|---|--:|--:|--:|\n", subject, opponent)
}

func ratioCell(own, theirs float64) string {
	if own == 0 || theirs == 0 {
		return unmeasured
	}
	return fmt.Sprintf("%.2f", own/theirs)
}

// publish prints the tables of the benchmark that ONLY=name selects. With -speed-page it also writes them into a block
// of the page.
func publish(b *testing.B, block, name, tables string) {
	fmt.Print(tables)
	if !*speedPage || tables == "" || b.Failed() {
		return
	}
	run, err := benchpage.ThisRun("make bench-page ONLY="+name, "")
	must.Succeed(b, err)
	run.Publish(b, repo.Path("."), block, tables)
}

func scaleReport(kafka, ours *contender) string {
	var rows []scaleRow
	for _, one := range slices.Concat(ours.scale, kafka.scale) {
		if !slices.Contains(rows, one.scaleRow) {
			rows = append(rows, one.scaleRow)
		}
	}
	if len(rows) == 0 {
		return ""
	}
	text := tableHead(fmt.Sprintf("with %d idle partitions", *speedPartitions), kafkaName)
	for i, row := range rows {
		if i > 0 && rows[i-1].subject == row.subject {
			row.subject = ""
		}
		theirs, theirCell := kafka.scaleCell(rows[i])
		own, ownCell := ours.scaleCell(rows[i])
		text = fmt.Appendf(text, "| %s | %s | %s | %s | %s |\n", row.subject, row.figure, theirCell, ownCell,
			ratioCell(own, theirs))
	}
	return string(text)
}

func (c *contender) scaleCell(row scaleRow) (value float64, cell string) {
	for _, one := range c.scale {
		if one.scaleRow == row {
			return one.value, fmt.Sprintf("%.2f", one.value)
		}
	}
	return 0, unmeasured
}
