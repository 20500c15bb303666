// Package user stands for a program outside the checkout that depends on Tidemark.
package user

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark"
	"tidemark/tidemarktest"
)

func TestProduceThenLookUp(t *testing.T) {
	dir := t.TempDir()
	kafka := tidemarktest.Start(t, tidemarktest.Options{Dir: dir})
	client, err := kgo.NewClient(kgo.SeedBrokers(kafka.Addr()), kgo.AllowAutoTopicCreation())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	now := time.Now()
	early, late := &kgo.Record{Topic: "orders", Timestamp: now.Add(-time.Hour)}, &kgo.Record{Topic: "orders"}
	if err := client.ProduceSync(t.Context(), early, late).FirstErr(); err != nil {
		t.Fatal(err)
	}

	store, err := tidemark.OpenReadOnly(dir, tidemark.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	log, err := store.Log("orders", 0)
	if err != nil {
		t.Fatal(err)
	}
	if found, ok, err := log.OffsetForTime(now.Add(-time.Minute)); err != nil || !ok || found.Offset != 1 {
		t.Fatal(found, ok, err)
	}
}
