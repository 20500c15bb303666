//go:build linux && (oracle || long)

package bench

import (
	"testing"

	"tidemark/record"
)

var defaultsSuite = suite{"Defaults", "defaults", defaultsFile, []workload{
	{"defaults-32", func(h *headline) experiment { return h.ownDefaults(32) }, true, []headlineRow{
		{"No flush config, 32 connections: batches/s", perSecond}}},
	{"defaults-1", func(h *headline) experiment { return h.ownDefaults(1) }, true, []headlineRow{
		{"No flush config, one connection: batches/s", perSecond}}},
}}

// BenchmarkDefaults compares the two brokers' default flush configs, with which only Tidemark syncs.
//
//	make bench-page ONLY=Defaults
func BenchmarkDefaults(b *testing.B) { defaultsSuite.run(b) }

// ownDefaults is fsyncOne without a flush config.
func (h *headline) ownDefaults(producers int) experiment {
	h.replaceBrokers(tidemarkWithOwnDefaults, steadySettings)
	t := traffic{h.newTopic(1), h.orders(variants, 16<<10, record.None), 1}
	e := h.saturated(t, producers, nil)
	h.warmUpBoth(e, *warmFlag/3)
	return e
}
