//go:build oracle

package cluster_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"tidemark/test/harness/manual"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/proc"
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

const kafkaName = "Kafka " + oracle.Version

func tableHead(subject, opponent string) []byte {
	return fmt.Appendf(nil, "\n| %s | figure | %s | Tidemark | ratio |\n|---|---|--:|--:|--:|\n", subject, opponent)
}

func ratioCell(own, theirs float64) string {
	if own == 0 || theirs == 0 {
		return unmeasured
	}
	return fmt.Sprintf("%.2f", own/theirs)
}

// publish prints tables. With -speed-page it also writes them into a section of the page, and says where they are from.
func publish(b *testing.B, section, command, tables string) {
	fmt.Print(tables)
	if *speedPage == "" || tables == "" {
		return
	}
	revision := proc.Run(b, "", "git", "describe", "--always", "--abbrev=12", "--exclude=*", "--dirty= with changes")
	origin := fmt.Sprintf("Measured in a separate run at %s: `%s`. Tidemark: revision %s.",
		time.Now().UTC().Format("2006-01-02T15:04Z"), command, strings.TrimSpace(revision.Stdout))
	manual.Section(b, *speedPage, section, tables+"\n"+origin+"\n\n", true)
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
