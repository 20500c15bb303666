package clustercmd

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/base/await"
	"tidemark/internal/base/lists"
	"tidemark/internal/human"
)

// runner is one run of a command.
type runner struct {
	*options
	*client
	out *output

	id                string
	journal           journal // as last read
	commits           int
	claimed, released bool // see claim and release

	listsFenced bool    // the cluster also lists brokers that are down, as Kafka does since 4.0
	prepared    []int32 // the brokers that prepareBrokers has reached
	cordonedAt  time.Time
	result      result
}

func newRunner(o *options, out *output, admin *cli.Admin) *runner {
	return &runner{options: o, client: &client{admin: admin}, out: out, id: rand.Text()[:10]}
}

func (r *runner) run(ctx context.Context) error {
	if err := r.retry(ctx, r.readJournal); err != nil {
		return err
	}
	if err := r.checkConflict(); err != nil {
		return err
	}
	if r.cancel {
		return r.cancelOperation(ctx)
	}
	s, err := r.readSnapshot(ctx)
	if err = cmp.Or(err, r.checkConflict()); err != nil {
		return err
	}
	r.throttle = cmp.Or(r.throttle, r.journal.throttle(), defaultRate)
	p, err := r.makePlan(s)
	if err != nil {
		return err
	}
	steps, err := r.readSteps(ctx, s.brokers)
	if err != nil {
		return err
	}
	if r.printPlan(p, s, steps); !r.apply || r.out.failed != nil {
		return r.out.failed
	}
	if !p.empty() || r.name == decommission || len(r.unmet(s.view)) > 0 || !r.journal.empty() {
		if err := r.applyPlan(ctx, p); err != nil {
			return err
		}
	}
	r.printResult(statusComplete)
	return nil
}

// makePlan keeps the warnings of a rebalance for the result, because it skips what it cannot move instead of failing.
func (r *runner) makePlan(s *snapshot) (*plan, error) {
	p, err := r.plan(s, r.journal)
	if err != nil {
		return nil, err
	}
	if r.name == rebalance {
		r.result.Warnings = p.Warnings
	}
	p.limits = r.foreignLimits(slices.Concat(p.Moves, p.running), s)
	p.Warnings = slices.Concat(p.Warnings, r.cordonWarnings(s.brokers), describeLimits(p.limits))
	return p, r.checkBlockedWrites(p, s)
}

// checkConflict rejects changes while a different operation is unfinished. To cancel one, its name is enough.
func (r *runner) checkConflict() error {
	unfinished := r.journal.command()
	name, _, _ := strings.Cut(unfinished, " ")
	if malformed := r.journal.entries(malformedEntry); malformed != nil && !r.cancel {
		return fmt.Errorf("the cluster's default configs have malformed journal entries: %q; if another version of "+
			"tidemark wrote them, use that version, and otherwise run: %s --cancel", malformed,
			r.suggest("cluster "+cmp.Or(name, r.name), r.bootstrap))
	}
	if unfinished == "" || unfinished == r.words() || r.cancel && name == r.words() || !r.apply && !r.cancel {
		return nil
	}
	return errors.New("a cluster runs one operation at a time")
}

func (r *runner) readSteps(ctx context.Context, brokers []*broker) (steps []step, err error) {
	if r.name == decommission {
		err = r.retry(ctx, func(ctx context.Context) error {
			voters, err := r.voters(ctx)
			steps = r.remainingSteps(brokers, voters)
			return err
		})
	}
	return steps, err
}

// checkPermissions sends each kind of change in a form that has no effect.
func (r *runner) checkPermissions(ctx context.Context, moves []move) error {
	topics := map[string][]edit{}
	for _, m := range moves {
		topics[m.Topic] = []edit{unset(leaderSide.listKey())}
	}
	return r.retry(ctx, func(ctx context.Context) error {
		_, err := r.reassign(ctx, nil)
		if err == nil {
			err = r.alterConfigs(ctx, r.contact, kmsg.ConfigResourceTypeTopic, topics, true)
		}
		if err == nil {
			err = r.alterConfigs(ctx, r.contact, kmsg.ConfigResourceTypeBroker, map[string][]edit{"": {r.owner().add()}}, true)
		}
		return err
	})
}

func (r *runner) applyPlan(ctx context.Context, p *plan) error {
	if err := r.checkPermissions(ctx, slices.Concat(p.Moves, p.running)); err != nil {
		return err
	}
	if err := r.claim(ctx); err != nil {
		return err
	}
	failure := r.converge(ctx, p)
	emptied := r.brokers
	if failure != nil {
		if emptied = nil; ctx.Err() != nil || errors.Is(failure, errReplaced) || len(r.journal.moves()) > 0 {
			return failure
		}
	}
	brokers, err := r.finish(ctx, emptied)
	if err = cmp.Or(failure, err); err != nil {
		return err
	}
	if err := r.leftoverError(); err != nil {
		r.out.warn(err.Error())
	}
	r.result.Remaining, err = r.readSteps(ctx, brokers)
	return err
}

// converge runs a plan, and further ones if the cluster has changed meanwhile. A rebalance plans again only if it
// resumed or skipped moves, so that growing partitions cannot keep it running.
func (r *runner) converge(ctx context.Context, p *plan) error {
	if err := r.retry(ctx, r.prepareBrokers); err != nil {
		return err
	}
	for {
		e := newExecution(r, p)
		if err := e.run(ctx); err != nil || r.name == rebalance && !e.outdated {
			return err
		}
		if !await.Sleep(ctx, time.Until(r.cordonedAt.Add(cordonDelay))) {
			return ctx.Err()
		}
		s, err := r.readSnapshot(ctx)
		if err != nil {
			return err
		}
		unmet := r.unmet(s.view)
		if r.name != rebalance && len(unmet) == 0 {
			return r.checkVisibility(s)
		}
		if p, err = r.makePlan(s); err != nil {
			return err
		}
		if len(p.Moves) > 0 {
			r.printAddition(p)
		} else if err := r.awaitOthers(ctx, unmet); err != nil {
			return err
		}
	}
}

// awaitOthers waits until some partitions are no longer being reassigned.
func (r *runner) awaitOthers(ctx context.Context, ids []partitionID) error {
	for len(ids) > 0 && await.Sleep(ctx, pollInterval) {
		r.out.notice("others", "waiting for reassignments that someone else started: %s", human.List(sortedNames(ids)))
		err := r.retry(ctx, func(ctx context.Context) error {
			v, err := r.observe(ctx, metadataRequest(nil), false)
			if err == nil {
				ids = filter(ids, func(id partitionID) bool { return v.targets[id] != nil })
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}

// finish ends an operation that has no moves left.
func (r *runner) finish(ctx context.Context, emptied []int32) (brokers []*broker, err error) {
	err = r.retry(ctx, func(ctx context.Context) (err error) {
		brokers, err = r.restoreBrokers(ctx, emptied)
		return err
	})
	if err != nil {
		return nil, err
	}
	return brokers, r.release(ctx, brokers)
}

// leftoverError describes what finish could not undo.
func (r *runner) leftoverError() error {
	var brokers []string
	for _, e := range r.journal.entries(rateEntry, cordonEntry) {
		brokers = append(brokers, "broker "+e.fields()[0])
	}
	if brokers == nil {
		return nil
	}
	return fmt.Errorf("a cordon or throttle rate cannot be removed from a broker that is down (%s); when it is back "+
		"or unregistered, run: %s --cancel", human.List(lists.Distinct(brokers)), r.suggest("cluster "+r.name, r.bootstrap))
}
