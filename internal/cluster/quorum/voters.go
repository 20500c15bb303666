package quorum

import (
	"fmt"
	"reflect"
	"slices"

	"tidemark/internal/kafka"
	"tidemark/record"
)

// maxKRaftVersion is the highest supported level of kraft.version.
const maxKRaftVersion = 1

// voters holds the quorum's membership, as recorded in control records. With kraft.version 0, the voters are stored in
// quorum-state instead.
type voters struct {
	kraftVersion int16
	list         *record.Voters
	last         []int32 // the voters in the last leader change
}

// note applies a control record.
func (v *voters) note(m record.ControlMessage) {
	switch m := m.(type) {
	case record.KRaftVersion:
		v.kraftVersion = m.KRaftVersion
	case record.Voters:
		v.list = &m
	case record.LeaderChange:
		v.last = v.last[:0]
		for _, voter := range m.Voters {
			v.last = append(v.last, voter.ID)
		}
	}
}

// messages returns the control records that recreate this state.
func (v *voters) messages() []record.ControlMessage {
	if v.kraftVersion == 0 {
		return nil
	}
	list := []record.ControlMessage{record.KRaftVersion{KRaftVersion: v.kraftVersion}}
	if v.list != nil {
		list = append(list, *v.list)
	}
	return list
}

// recordVoter writes this voter into the log, unless it is there already. That turns a static quorum into a dynamic one
// (KIP-853).
func (q *Quorum) recordVoter() error {
	self := record.VoterInfo{Voter: record.Voter{ID: q.o.NodeID, DirectoryID: q.o.DirectoryID},
		MaxKRaftVersion: maxKRaftVersion}
	for _, e := range q.o.Endpoints {
		if e.Host == "" || e.Host == "0.0.0.0" {
			e.Host = "localhost"
		}
		self.Endpoints = append(self.Endpoints, record.Endpoint{Name: e.Name, Host: e.Host, Port: e.Port})
	}
	if q.voters.kraftVersion > 0 && reflect.DeepEqual(q.voters.list.Voters, []record.VoterInfo{self}) {
		return nil
	}
	before, after := q.voters, voters{kraftVersion: 1, list: &record.Voters{Voters: []record.VoterInfo{self}}}
	batch, err := record.ControlBatch(q.batchOptions(), q.o.Clock().UnixMilli(), after.messages()...)
	if err == nil {
		err = q.appendBatch(batch)
	}
	if err != nil {
		q.voters = before // the batch was replayed, but not written
		return err
	}
	q.dynamic.Store(true)
	return nil
}

// checkVoters returns an error unless this node is the only voter.
func (q *Quorum) checkVoters(state electionState) error {
	if q.voters.kraftVersion == 0 {
		list := state.Voters
		if len(list) == 0 { // the file is missing, or an observer wrote it
			list = q.voters.last
		}
		if len(list) > 0 && !slices.Equal(list, []int32{q.o.NodeID}) {
			return fmt.Errorf("%w: node %d, voters %v", ErrNotSoleVoter, q.o.NodeID, list)
		}
		return nil
	}
	if q.voters.list == nil {
		return fmt.Errorf("%w: kraft.version is %d and no voters are known", ErrNotSoleVoter, q.voters.kraftVersion)
	}
	if q.voters.kraftVersion > maxKRaftVersion {
		return fmt.Errorf("kraft.version %d is not known: a newer Kafka has led this cluster", q.voters.kraftVersion)
	}
	if ids := q.voters.ids(); !slices.Equal(ids, []int32{q.o.NodeID}) {
		return fmt.Errorf("%w: node %d, voters %v", ErrNotSoleVoter, q.o.NodeID, ids)
	}
	// A controller of several brokers gets a new directory id with a new disk, or when its own broker has lost a log.
	if v := q.voters.list.Voters[0]; v.DirectoryID != q.o.DirectoryID && !q.o.Shared {
		return fmt.Errorf("%w: voter %d in directory %v", ErrNotSoleVoter, v.ID, kafka.UUID(v.DirectoryID))
	}
	return nil
}
