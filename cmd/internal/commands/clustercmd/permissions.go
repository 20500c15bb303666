package clustercmd

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/human"
)

// If a Deny ACL hides a topic that has no replica on a live broker, the command cannot detect that topic.

// configAccess is what a run may do with the cluster's configs. Below writeConfigs, it has no journal, throttle or
// cordon, which only --throttle none allows.
type configAccess int

const (
	noConfigs configAccess = iota
	readConfigs
	writeConfigs
)

// findAccess reads the journal, and lowers the run's access if it can do without what the cluster denies.
func (r *runner) findAccess(ctx context.Context) (err error) {
	granted := noConfigs
	r.journal, err = r.readJournal(ctx)
	if r.throttle != unlimited || r.cancel {
		return err
	}
	if err == nil && r.apply && r.journal.entries(commandEntry, ownerEntry) == nil {
		granted, err = readConfigs, r.validateJournal(ctx)
	}
	if err == nil || cli.IsTemporary(err) {
		return err
	}
	r.access, r.denied = granted, err
	return nil
}

func (r *runner) validateJournal(ctx context.Context) error {
	return r.alterConfigs(ctx, r.contact, kmsg.ConfigResourceTypeBroker, map[string][]edit{"": additions(r.owner())}, true)
}

// checkAccess adds warnings about what a plan has to do without, or rejects it if it needs a throttle.
func (r *runner) checkAccess(p *plan, s *snapshot) error {
	unreadable := filter(topicsOf(p.Moves), func(topic string) bool {
		c, exists := s.configs[topic]
		return exists && c == nil
	})
	if len(unreadable) > 0 {
		if r.throttle != unlimited {
			return responseError("read the configs of topic "+unreadable[0], kerr.TopicAuthorizationFailed.Code, nil)
		}
		p.Warnings = append(p.Warnings, "the plan is not checked against min.insync.replicas and tiered storage, because "+
			"you may not read the configs of "+human.List(unreadable))
	}
	if r.denied != nil {
		p.Warnings = append(p.Warnings, fmt.Sprintf("this run keeps no journal, so --cancel cannot stop it or its moves: %v",
			r.denied))
	}
	return nil
}

// checkPermissions sends each kind of change that the run needs in a form that has no effect.
func (r *runner) checkPermissions(ctx context.Context, u unfinished, moves []move) error {
	if r.denied != nil && len(u.running) > 0 {
		return fmt.Errorf("an operation is unfinished: %w", r.denied)
	}
	names, topics := u.topics, map[string][]edit{}
	if r.throttle != unlimited {
		names = slices.Concat(names, topicsOf(u.running), topicsOf(moves))
	}
	for _, name := range names {
		topics[name] = []edit{unset(leaderSide.listKey())}
	}
	return r.retry(ctx, func(ctx context.Context) error {
		if _, err := r.reassign(ctx, nil); err != nil || r.access < writeConfigs {
			return err
		}
		if err := r.alterConfigs(ctx, r.contact, kmsg.ConfigResourceTypeTopic, topics, true); err != nil {
			return err
		}
		return r.validateJournal(ctx)
	})
}
