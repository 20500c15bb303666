package selfheal

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"tidemark/test/harness/must"
)

func TestReservationYieldsToAppends(t *testing.T) {
	s := Space{Reserved: new(ReservedSpace), Clock: time.Now, Logger: slog.New(slog.DiscardHandler)}
	space := must.Value(s.Reserve(4 * repairBufferBytes))
	must.Succeed(t, space.use(repairBufferBytes))
	s.Short = func(bytes int64) bool { return bytes > repairBufferBytes }
	if err := space.use(repairBufferBytes); err == nil || !strings.Contains(err.Error(), "free disk space") {
		t.Errorf("got %v", err)
	}
}
