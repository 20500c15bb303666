//go:build oracle

package bench

import (
	"crypto/tls"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// securityCosts has its own date and machine, because it can be measured without the rest of the document.
type securityCosts struct {
	Date             string  `json:"date"`
	Command          string  `json:"command"`
	Machine          machine `json:"machine"`
	KafkaWarmSeconds float64 `json:"kafkaWarmSeconds"`
	Costs            []cost  `json:"costs"`
}

// cost compares Tidemark's CPU time with that of a baseline.
type cost struct {
	What    string      `json:"what"`
	Against string      `json:"against"`
	Unit    string      `json:"unit"`
	Rounds  []costRound `json:"rounds"`
}

// costRound holds the figure of the baseline, then Tidemark's.
type costRound [2]float32

// quartiles returns the lower quartile, the median and the upper quartile of a value over all rounds.
func (c cost) quartiles(value func(costRound) float32) (q [3]float64) {
	var all []float64
	for _, r := range c.Rounds {
		all = append(all, float64(value(r)))
	}
	slices.Sort(all)
	for i := range q {
		at := (len(all) - 1) * (i + 1)
		q[i] = (all[at/4] + all[(at+3)/4]) / 2
	}
	return q
}

func (c cost) row() string {
	median := func(k int) string {
		return number(c.quartiles(func(r costRound) float32 { return r[k] })[1]) + " " + c.Unit
	}
	ratio := c.quartiles(func(r costRound) float32 { return r[1] / r[0] })
	return fmt.Sprintf("| %s | %s: %s | %s | **%.3f** (%.3f–%.3f) |\n", c.What, c.Against, median(0), median(1),
		ratio[1], ratio[0], ratio[2])
}

func (s *securityCosts) markdown() string {
	var rows strings.Builder
	for _, c := range s.Costs {
		rows.WriteString(c.row())
	}
	return fmt.Sprintf(securitySection, rows.String(), aclStarts*aclRounds, aclTurn.Milliseconds(), aclStarts,
		tls.CipherSuiteName(tlsSuite), tlsRounds, tlsTurn.Seconds(), s.KafkaWarmSeconds, s.Date, s.Machine.CPU,
		count(s.Machine.Cores, "core"), s.Machine.Tidemark, s.Command)
}

const securitySection = `## What security costs

| broker CPU | baseline | Tidemark | ratio |
|---|---:|---:|---:|
%s
These figures are medians. The ratio is taken within each round, and half of the rounds lie in the range beside it.

For the ACLs, two Tidemark brokers on one core alternate for %d rounds of %d ms, spread over %d starts. Records have
100 bytes. The client is not a super user, and a tenth of the ACLs apply to its topics. For TLS, both brokers use
%s and alternate for %d rounds of %g s, after Kafka has run the load for %g s.

Measured %s on %s, %s, at %s, by

    %s

`

func TestCostRow(t *testing.T) {
	c := cost{What: "fetch", Against: "none", Unit: "µs",
		Rounds: []costRound{{10, 90}, {10, 10}, {20, 21}, {10, 11}, {40, 4}}}
	const want = "| fetch | none: 10.0 µs | 11.0 µs | **1.050** (1.000–1.100) |\n"
	if got := c.row(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
