package await

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestSleepEndsWithTheTimeOrTheContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
		defer cancel()
		first, second := Sleep(ctx, time.Minute), Sleep(ctx, time.Hour)
		if took := time.Since(began); !first || second || took != 90*time.Second {
			t.Errorf("got %v and %v after %v", first, second, took)
		}
	})
}

func TestRaisesBeforeAWaitCountAsOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, s := time.Now(), NewSignal()
		s.Raise()
		s.Raise()
		s.Wait(t.Context(), time.Hour)
		s.Wait(t.Context(), time.Minute)
		if took := time.Since(began); took != time.Minute {
			t.Errorf("waited for %v", took)
		}
	})
}
