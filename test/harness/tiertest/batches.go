package tiertest

import (
	"testing"

	"tidemark/record"
)

// Batches returns a log with one batch for each of the offsets [start, next). Values of one length give logs that
// differ in neither size nor timestamps.
func Batches(t testing.TB, start, next int64, value string) (log []byte) {
	for offset := start; offset < next; offset++ {
		o := record.DefaultBuilderOptions()
		o.BaseOffset, o.LeaderEpoch = offset, 0
		b := record.NewBuilder(o)
		must(t, b.Append(1000, nil, []byte(value), nil))
		log = append(log, b.Bytes()...)
	}
	return log
}
