//go:build cluster

// Package cluster runs Tidemark's brokers in clusters of Apache Kafka, as processes on loopback.
//
// Starting a JVM costs more than most scenarios, so a test starts one cluster and runs several scenarios on it, each
// with its own topics. Sessions and lag times are short. A busy machine can therefore fence a healthy broker at any
// moment, and a scenario must hold even then.
package cluster

import (
	"context"
	"flag"
	"testing"
	"time"

	"tidemark/test/proc"
)

func TestMain(m *testing.M) {
	flag.Parse()
	defer proc.RemoveTidemark()
	m.Run()
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// eventually repeats try until it succeeds. Each attempt has ten seconds.
func eventually(t testing.TB, what string, try func(ctx context.Context) error) {
	t.Helper()
	deadline := time.Now().Add(proc.Patience)
	for {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		err := try(ctx)
		cancel()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("waited %v for %s: %v", proc.Patience, what, err)
		}
		time.Sleep(150 * time.Millisecond)
	}
}
