package replica

import (
	"context"
	"errors"

	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/integrity/selfheal"
)

// Extent says which offsets a replica has, which the error of a fetch does not.
type Extent struct {
	Start   int64                 `json:"start"`
	End     int64                 `json:"end"`
	Damaged []selfheal.OffsetSpan `json:"damaged"`
}

// Extent describes the local log, including its uncommitted records. It returns the errors of [Partition.Log].
func (p *Partition) Extent() (Extent, error) {
	log, err := p.Log()
	if err != nil {
		return Extent{}, err
	}
	e := Extent{Start: log.LocalStartOffset(), End: log.EndOffset()}
	for _, c := range log.CorruptRanges() {
		e.Damaged = append(e.Damaged, selfheal.OffsetSpan{First: c.From, Last: c.To - 1})
	}
	return e, nil
}

// maxPreviews limits the repetitions of a preview during which the log changes.
const maxPreviews = 3

// PreviewLoss runs [selfheal.Restorer.PreviewLoss] on the leader. It also returns the errors of [Partition.Leading].
func (m *Manager) PreviewLoss(ctx context.Context, p *Partition, c selfheal.LossConsent,
) (report *selfheal.LossReport, err error) {
	err = m.withLossSources(p, func(log *commitlog.Log, sources []selfheal.Source) error {
		for range maxPreviews {
			if report, err = log.Restorer().PreviewLoss(ctx, sources, c); !errors.Is(err, commitlog.ErrChanged) {
				break
			}
		}
		return err
	})
	return report, err
}

// AcceptLoss runs [selfheal.Restorer.AcceptLoss] on the leader. The other replicas get the result with their next
// fetch or repair. It also returns the errors of [Partition.Leading].
func (m *Manager) AcceptLoss(ctx context.Context, p *Partition, c selfheal.LossConsent,
) (report *selfheal.LossReport, err error) {
	err = m.withLossSources(p, func(log *commitlog.Log, sources []selfheal.Source) error {
		report, err = m.opts.Dirs.Cleaner().AcceptLoss(ctx, p.Name(), log, sources, c)
		p.notify()
		p.scheduleRepair()
		return err
	})
	return report, err
}

func (m *Manager) withLossSources(p *Partition, use func(*commitlog.Log, []selfheal.Source) error) error {
	leader, err := p.Leading()
	if err != nil {
		return err
	}
	var sources []selfheal.Source
	if m.cluster != nil {
		for _, peer := range m.cluster.repairPeers(p) {
			defer peer.close()
			sources = append(sources, selfheal.Source{Broker: peer.id, AgreesBelow: peer.agreesBelow,
				Fetch: peer.fetchOrExplain})
		}
	}
	return use(leader.Log, sources)
}
