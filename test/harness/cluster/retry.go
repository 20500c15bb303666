//go:build oracle

// Package cluster runs Tidemark's brokers in clusters of Apache Kafka, as processes on loopback.
//
// Starting a JVM costs more than most scenarios, so a test starts one cluster and runs several scenarios on it, each
// with its own topics. Sessions and lag times are short. A busy machine can therefore fence a healthy broker at any
// moment, and a scenario must hold even then.
package cluster

import (
	"context"
	"fmt"
	"testing"
	"time"

	"tidemark/test/harness/eventually"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// retry repeats try until it succeeds. The first attempt has ten seconds. Later ones have more, in case the
// machine is slow and not the node stuck.
func retry(t testing.TB, what string, try func(ctx context.Context) error) {
	t.Helper()
	began := time.Now()
	eventually.NoError(t, func() error {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second+time.Since(began)/2)
		defer cancel()
		if err := try(ctx); err != nil {
			return fmt.Errorf("%s: %w", what, err)
		}
		return nil
	})
}
