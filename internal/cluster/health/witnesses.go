package health

import "slices"

const maxWitnesses = 4

// Witnesses returns the brokers with which a broker checks a suspicion. There are only a few, because all brokers may
// have the same suspicion at once. Each broker is a witness equally often, and the choice is stable, so that
// connections are reused. The witnesses begin with the next id and are spread over all ids, which puts them in several
// racks whether those are numbered in turn or in blocks.
func Witnesses(self int32, active []int32) []int32 {
	others := slices.DeleteFunc(slices.Sorted(slices.Values(active)), func(id int32) bool { return id == self })
	if len(others) <= maxWitnesses {
		return others
	}
	next, _ := slices.BinarySearch(others, self)
	witnesses := make([]int32, maxWitnesses)
	for i := range witnesses {
		witnesses[i] = others[(next+i*len(others)/maxWitnesses)%len(others)]
	}
	return witnesses
}
