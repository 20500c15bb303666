package broker_test

import (
	"fmt"
	"runtime"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/config"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/must"
)

func allocatedBy(work func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	work()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// Allocated bytes stand for the work, so this test must not run beside others.
func TestOneChangeDoesNotPayForAllACLsAndQuotas(t *testing.T) {
	const many = 5000
	b := brokertest.Start(t, t.TempDir(), map[string]string{"authorizer.class.name": config.StandardAuthorizer,
		"super.users": "User:ANONYMOUS"})
	cl := brokertest.Client(t, b)
	admin := kadm.NewClient(cl)
	acls := func(user string, topics ...string) *kadm.ACLBuilder {
		return kadm.NewACLs().Topics(topics...).ResourcePatternType(kadm.ACLPatternLiteral).Allow("User:" + user).
			AllowHosts("*").Operations(kadm.OpRead)
	}
	quota := func(user string) kadm.AlterClientQuotaEntry {
		return kadm.AlterClientQuotaEntry{Entity: kadm.ClientQuotaEntity{{Type: "user", Name: &user}},
			Ops: []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1e6}}}
	}
	var topics []string
	var quotas []kadm.AlterClientQuotaEntry
	for i := range many {
		topics, quotas = append(topics, fmt.Sprint("t", i)), append(quotas, quota(fmt.Sprint("u", i)))
	}
	must.Value(admin.CreateACLs(t.Context(), acls("many", topics...)))
	must.Value(admin.AlterClientQuotas(t.Context(), quotas))
	for name, change := range map[string]func(name string){
		"ACL": func(name string) {
			must.Value(admin.CreateACLs(t.Context(), acls(name, "t7")))
			if gone := must.Value(admin.DeleteACLs(t.Context(), acls(name, "t7"))); len(gone[0].Deleted) != 1 {
				t.Fatalf("deleted %v", gone)
			}
		},
		"quota": func(name string) {
			must.Value(admin.AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{quota(name)}))
		},
		"user": func(name string) {
			must.Value((&kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{
				Name: name, Mechanism: 1, Iterations: 4096, Salt: []byte("salt"), SaltedPassword: make([]byte, 32)}},
			}).RequestWith(t.Context(), cl))
		},
	} {
		var costs []uint64 // the least counts, because the broker has work in the background
		for i := range 5 {
			costs = append(costs, allocatedBy(func() { change(fmt.Sprint(name, i)) }))
		}
		if least := slices.Min(costs); least > 40*many {
			t.Errorf("one %s allocates %d bytes", name, least)
		}
	}
	if n := b.ACLs().Authorizer.NumACLs(); n != many {
		t.Errorf("%d ACLs are in force, want %d", n, many)
	}
}
