package copytopic

import (
	"bytes"
	"compress/flate"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"tidemark/internal/base/await"
)

// ReplayGroupPrefix begins the names of the groups that store the state of a [Replay].
const ReplayGroupPrefix = "tidemark-replay-"

const (
	// planPartBytes fit into the metadata of one offset, whose default limit is 4 KB.
	planPartBytes = 2700
	// claimDelay lets the plan of a run that has started at the same time arrive. Correctness does not depend on it.
	claimDelay = 100 * time.Millisecond
)

// replayStore keeps the plan of a [Replay] in one group, and the checkpoints in another, where the field Run has the id
// of their plan. Of two overlapping runs, the one that has saved the plan last continues. Only save is safe for
// concurrent use.
type replayStore struct {
	command  string
	progress *groupStore

	plan    *replayPlan
	planID  string
	run     string // the random value that was saved with the plan
	started bool   // this run may have written records

	mu    sync.Mutex
	saved map[int32]checkpoint
}

// planPart is a piece of the compressed plan. The first one names the groups that have the others.
type planPart struct {
	Data       []byte `json:"data"`
	PlanID     string `json:"planId,omitempty"`
	Hash       string `json:"hash,omitempty"`
	Parts      int    `json:"parts,omitempty"`
	Generation int    `json:"generation,omitempty"`
}

func (s *replayStore) open(target *topic) {
	s.progress = &groupStore{target: target, group: ReplayGroupPrefix + idFor(s.command, target), omitsOffsets: true}
}

// checkAccess returns an error if the groups cannot be written. It changes nothing.
func (s *replayStore) checkAccess(ctx context.Context) error {
	g := s.progress
	if g.lacksOffsetsTopic(ctx) {
		return errNoOffsetsTopic
	}
	if err := g.target.retry(ctx, func() error { return g.heartbeat(ctx) }); err != nil {
		return fmt.Errorf("check the access to group %s: %w", g.group, err)
	}
	return nil
}

func (s *replayStore) partGroup(first planPart, i int) *groupStore {
	g := *s.progress
	g.group += "-plan"
	if i > 0 {
		g.group += fmt.Sprintf("-%s-%d", first.Hash, i)
	}
	return &g
}

// loadPart returns an empty run if the part does not exist.
func (s *replayStore) loadPart(ctx context.Context, first planPart, i int) (part planPart, run string, err error) {
	saved, err := s.partGroup(first, i).load(ctx)
	if err != nil || saved[0].Run == "" {
		return part, "", err
	}
	err = json.Unmarshal(saved[0].State, &part)
	return part, saved[0].Run, err
}

// load returns nil if there is no plan.
func (s *replayStore) load(ctx context.Context) (*replayPlan, error) {
	first, run, err := s.loadPart(ctx, planPart{}, 0)
	if err != nil {
		return nil, err
	}
	s.run = run
	if s.saved, err = s.progress.load(ctx); err != nil || run == "" {
		return nil, err
	}
	data := first.Data
	for i := 1; i < first.Parts; i++ {
		part, run, err := s.loadPart(ctx, first, i)
		if err != nil || run == "" { // the plan has begun to expire
			return nil, err
		}
		data = append(data, part.Data...)
	}
	if err := json.NewDecoder(flate.NewReader(bytes.NewReader(data))).Decode(&s.plan); err != nil {
		return nil, fmt.Errorf("group %s has a corrupt plan: %w", s.partGroup(first, 0).group, err)
	}
	s.planID = first.PlanID
	return s.plan, nil
}

// savePlan saves the first part last, so that it replaces a plan at once.
func (s *replayStore) savePlan(ctx context.Context) error {
	var data bytes.Buffer
	w, _ := flate.NewWriter(&data, flate.DefaultCompression) // the level is valid
	if err := json.NewEncoder(w).Encode(s.plan); err != nil {
		return err
	}
	if err := w.Close(); err != nil {
		return err
	}
	var parts []planPart
	for piece := range slices.Chunk(data.Bytes(), planPartBytes) {
		parts = append(parts, planPart{Data: piece})
	}
	parts[0].PlanID, parts[0].Hash, parts[0].Parts = s.planID, shortHash(data.Bytes()), len(parts)
	parts[0].Generation = s.plan.Generation
	for i, part := range slices.Backward(parts) {
		text, err := json.Marshal(part)
		if err != nil {
			return err
		}
		c := checkpoint{importState: importState{State: text, Run: s.run}}
		if err := s.partGroup(parts[0], i).save(ctx, map[int32]checkpoint{0: c}); err != nil {
			return err
		}
	}
	return nil
}

// claim saves the plan and the checkpoints, which also delays their expiry. It stops any other run.
//
// An offset cannot be committed conditionally, so two first runs can both save a plan. But each then looks for the
// other's checkpoints, and reads the plan again after saving its own. So at most one of the plans is carried out.
func (s *replayStore) claim(ctx context.Context, plan *replayPlan, checkpoints map[int32]checkpoint) error {
	if err := s.checkOtherRun(ctx); err != nil {
		return err
	}
	isNew := s.plan != plan
	s.plan, s.planID, s.run = plan, plan.id(), rand.Text()
	if err := s.savePlan(ctx); err != nil {
		return err
	}
	if isNew {
		await.Sleep(ctx, claimDelay)
	}
	current, err := s.progress.load(ctx)
	if err != nil {
		return err
	}
	for id, c := range current {
		if c.Run != s.planID && c.Run != s.saved[id].Run {
			return ErrOtherRun
		}
	}
	clear(s.saved)
	if err := s.save(ctx, checkpoints); err != nil {
		return err
	}
	err = s.checkOtherRun(ctx)
	s.started = err == nil
	return err
}

func (s *replayStore) checkOtherRun(ctx context.Context) error {
	first, run, err := s.loadPart(ctx, planPart{}, 0)
	switch {
	case err != nil || run == s.run:
		return err
	case s.started && first.PlanID != s.planID && first.Generation <= s.plan.Generation:
		// The plan has expired, or a run that had to stop has replaced it.
		return s.savePlan(ctx)
	}
	return ErrOtherRun
}

// save commits the checkpoints that differ from the saved ones. It first looks for another run, because that may have
// saved the checkpoints of a later plan while this one was waiting for a broker.
func (s *replayStore) save(ctx context.Context, checkpoints map[int32]checkpoint) error {
	changed := map[int32]checkpoint{}
	s.mu.Lock()
	for id, c := range checkpoints {
		c.Run = s.planID
		if !reflect.DeepEqual(c, s.saved[id]) {
			c.Sent = slices.Clone(c.Sent)
			changed[id] = c
		}
	}
	s.mu.Unlock()
	if len(changed) == 0 {
		return nil
	}
	if err := s.checkOtherRun(ctx); err != nil {
		return err
	}
	if err := s.progress.save(ctx, changed); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.saved == nil {
		s.saved = map[int32]checkpoint{}
	}
	maps.Copy(s.saved, changed)
	return nil
}
