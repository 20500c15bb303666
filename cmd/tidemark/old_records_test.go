package main

import (
	"context"
	"testing"

	"tidemark/test/harness/restoretest"
	"tidemark/tidemarktest"
)

func TestOldRecordsStay(t *testing.T) {
	b := tidemarktest.Start(t, tidemarktest.Options{Config: restoretest.RetentionSettings})
	restoretest.New(t, b.Addr(), func(_ context.Context, args ...string) (string, int) {
		out, errs, status := call(t, "", args...)
		return out + errs, status
	}).KeepOldRecords()
}
