//go:build oracle

package cluster_test

import (
	"fmt"
	"slices"
	"strings"
)

// mildReport returns Markdown tables by producer and by kind of fault. It has a result, or nil, for each cluster.
func mildReport(schedule []mildFault, results []*mildResult) string {
	var names, acknowledged []string
	var complete []*mildResult
	for i, r := range results {
		if r != nil {
			total, _ := r.sum(func(tally) bool { return true })
			names, complete = append(names, mildClusters[i].name), append(complete, r)
			acknowledged = append(acknowledged, fmt.Sprint(total.Acknowledged))
		}
	}
	if len(complete) == 0 {
		return "No cluster completed the schedule."
	}
	text := fmt.Sprintf("Each cell shows %s. Acknowledged records: %s.\n", strings.Join(names, " / "),
		strings.Join(acknowledged, " / ")) + "Seconds are summed over the faults, and averaged over the producers.\n"
	const head = "\n| %s | acks | leaders hit | lost | duplicated | fatal errors | seconds without writes | " +
		"seconds under-replicated |\n|---|---|--:|--:|--:|--:|--:|--:|\n"
	text += fmt.Sprintf(head, "producer")
	for _, p := range mildProducers {
		text += mildRow(complete, fmt.Sprintf("%s, %d replicas", p.Client, p.Replicas), p.Acks,
			func(c tally) bool { return c.mildProducer == p })
	}
	text += fmt.Sprintf(head, "fault")
	for _, acks := range []string{"all", "1"} {
		for _, kind := range kindsOf(schedule) {
			text += mildRow(complete, string(kind), acks, func(c tally) bool { return schedule[c.Fault].Kind == kind })
		}
		text += mildRow(complete, "**total**", acks, func(tally) bool { return true })
	}
	text += "\n| fault | hung exactly-once producers | their fatal errors |\n|---|--:|--:|\n"
	for _, kind := range kindsOf(schedule) {
		var hung, fatal []string
		for _, r := range complete {
			c := r.sumApplication(func(f mildFault) bool { return f.Kind == kind })
			hung = append(hung, fmt.Sprint(c.Hung))
			fatal = append(fatal, fmt.Sprint(c.Fatal))
		}
		text += fmt.Sprintf("| %s | %s | %s |\n", kind, strings.Join(hung, " / "), strings.Join(fatal, " / "))
	}
	return text
}

// kindsOf returns the kinds of faults in the order of their first occurrence.
func kindsOf(schedule []mildFault) (kinds []faultKind) {
	for _, f := range schedule {
		if !slices.Contains(kinds, f.Kind) {
			kinds = append(kinds, f.Kind)
		}
	}
	return kinds
}

func mildRow(results []*mildResult, name, acks string, selected func(tally) bool) string {
	var cells [6][]string
	for _, r := range results {
		c, producers := r.sum(func(c tally) bool { return c.Acks == acks && selected(c) })
		seconds := func(ms int64) string { return fmt.Sprintf("%.1f", float64(ms)/1000/float64(producers)) }
		for i, value := range []any{c.Leaders, c.Lost, c.Duplicated, c.Fatal, seconds(c.WithoutWrites),
			seconds(c.UnderReplicated)} {
			cells[i] = append(cells[i], fmt.Sprint(value))
		}
	}
	row := "| " + name + " | " + acks
	for _, values := range cells {
		row += " | " + strings.Join(values, " / ")
	}
	return row + " |\n"
}
