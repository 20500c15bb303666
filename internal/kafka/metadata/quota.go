package metadata

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"tidemark/internal/base/ordered"
)

// ClientQuota holds the quotas of one entity. It is read-only.
type ClientQuota struct {
	Entity []QuotaEntity // sorted by type
	values ordered.Map[string, float64]
}

// Values yields the quotas, sorted by key.
func (q *ClientQuota) Values() iter.Seq2[string, float64] { return ordered.All(q.values) }

// Get returns one quota. A nil ClientQuota has none.
func (q *ClientQuota) Get(key string) (float64, bool) {
	if q == nil {
		return 0, false
	}
	return ordered.Get(q.values, key)
}

// QuotaKey returns a key for an entity that does not depend on the order of its parts.
func QuotaKey(entity []QuotaEntity) string {
	key, _ := quotaKey(entity)
	return key
}

// quotaKey is like QuotaKey, but also returns the sorted parts.
func quotaKey(entity []QuotaEntity) (string, []QuotaEntity) {
	entity = slices.Clone(entity)
	slices.SortFunc(entity, func(a, b QuotaEntity) int { return strings.Compare(a.Type, b.Type) })
	var key strings.Builder
	for _, e := range entity {
		fmt.Fprintf(&key, "%q", e.Type)
		if e.Name == nil {
			key.WriteString("<default>")
		} else {
			fmt.Fprintf(&key, "=%q", *e.Name)
		}
	}
	return key.String(), entity
}

// with returns the quotas after a record; q may be nil. The result is nil when
// no quota is left.
func (q *ClientQuota) with(r *ClientQuotaRecord, entity []QuotaEntity) *ClientQuota {
	next := &ClientQuota{Entity: entity, values: ordered.New[string, float64](strings.Compare)}
	if q != nil {
		next.values = q.values
	}
	if r.Remove {
		next.values = ordered.Delete(next.values, r.Key)
	} else {
		next.values = ordered.Set(next.values, r.Key, r.Value)
	}
	if ordered.Len(next.values) == 0 {
		return nil
	}
	return next
}
