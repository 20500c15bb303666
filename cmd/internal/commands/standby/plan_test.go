package standby

import (
	"fmt"
	"strings"
	"testing"
)

func TestPlansLeaveTheOtherReplicasAlone(t *testing.T) {
	type ids = []int32
	for _, c := range []struct {
		plan planner
		p    partition
		want string
	}{
		{add, partition{replicas: ids{2, 1}, minISR: 2}, "[2 1 7] <nil>"},
		{add, partition{replicas: ids{1, 7}}, "needs no change"},
		{add, partition{replicas: ids{1, 2}, moving: true}, "being reassigned"},
		{add, partition{replicas: ids{1}, minISR: 2}, "would block its writes"},
		{remove, partition{replicas: ids{1}}, "needs no change"},
		{remove, partition{replicas: ids{1, 7}, isr: ids{1}, adding: ids{7}}, "[] <nil>"},
		{remove, partition{replicas: ids{2, 7, 1}, isr: ids{1}}, "[2 1] <nil>"},
		{remove, partition{replicas: ids{1, 7}, adding: ids{7}}, "may be the last one"},
		{remove, partition{replicas: ids{1, 2, 7}, isr: ids{1}, moving: true}, "being reassigned"},
	} {
		if got := fmt.Sprint(c.plan(c.p, 7)); !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %s, want %s", c.p, got, c.want)
		}
	}
}
