package lint

import (
	"strings"
	"testing"
)

// With a start limit, a node would stay down if its name or address became available late.
func TestServiceRestartsWithoutLimit(t *testing.T) {
	unit, service, _ := strings.Cut(read(t, "packaging/linux/tidemark.service"), "[Service]")
	if !strings.Contains(unit, "\nStartLimitIntervalSec=0\n") || !strings.Contains(service, "\nRestart=on-failure\n") {
		t.Error("tidemark.service needs StartLimitIntervalSec=0 in [Unit] and Restart=on-failure in [Service]")
	}
}
