package quorum

import (
	"context"
	"fmt"

	"tidemark/internal/kafka/metadata"
)

// Subscribe calls f with the whole image as a delta, and then with every change, in order. After cancel returns, f is
// not called again. A slow f holds back [Observer.Applied], and with it the controlled shutdown of other brokers.
func (ob *Observer) Subscribe(f func(d *metadata.Delta, i *metadata.Image)) (cancel func()) {
	return ob.subscribe(ob.publishing, f)
}

// Applied returns the offset of the last record that all subscribers have applied, or -1.
func (ob *Observer) Applied() int64 { return ob.applied.get() }

// CaughtUp waits for the first image, which holds all records that were committed when the observer began.
func (ob *Observer) CaughtUp(ctx context.Context) error { return ob.Await(ctx, 0) }

// Await waits until all subscribers have applied the record at offset. Errors: ErrFailed, ErrClosed, that of ctx.
func (ob *Observer) Await(ctx context.Context, offset int64) error {
	ctx, cancel := ob.whileRunning(ctx)
	defer cancel()
	if _, err := ob.applied.await(ctx, func(applied int64) bool { return applied >= offset }); err != nil {
		return explain(err, ob.trouble.get())
	}
	return nil
}

// commit passes the records below the controller's high watermark to the publisher. The caller holds the turn, and the
// controller has confirmed that its log contains ours.
func (ob *Observer) commit(highWatermark int64) {
	if highWatermark < 0 { // a new controller has none until its first record is committed
		return
	}
	ob.committed = max(ob.committed, min(highWatermark, ob.log.EndOffset()))
	ob.current = ob.current || ob.committed >= highWatermark
	ob.log.UpdateHighWatermark(ob.committed)
	ob.progress.Raise()
}

func (ob *Observer) publishAll() (err error) {
	for err == nil {
		select {
		case <-ob.progress:
			err = ob.publish()
		case <-ob.life.Done():
			err = ob.life.Err()
		}
	}
	return err
}

func (ob *Observer) publish() error {
	<-ob.publishing
	defer ob.publishing.release()
	d, err := ob.nextImage()
	if d != nil {
		ob.notify(d)
		ob.applied.set(ob.Image().Offset())
	}
	return err
}

// nextImage replays the committed records and stores their image. It returns nil if there is nothing to publish.
func (ob *Observer) nextImage() (d *metadata.Delta, err error) {
	<-ob.turn
	defer ob.turn.release()
	if ob.replayed == ob.committed && !ob.reloaded {
		return nil, nil
	}
	if ob.replayed, err = ob.replayLog(ob.replayed, ob.committed); err != nil {
		ob.failure = fmt.Errorf("%w: %w", ErrFailed, err)
		return nil, fmt.Errorf("replay the metadata log %s: %w", ob.dir, err)
	}
	d = ob.loader.Publish()
	if !ob.current || d.Image().MetadataVersion() == 0 { // a new cluster commits its leader before its features
		return nil, nil
	}
	if err := ob.refuseVoter(ob.voters.ids(), "the metadata log"); err != nil {
		return nil, err
	}
	if ob.reloaded {
		d, ob.reloaded = metadata.Between(ob.Image(), d.Image()), false
	}
	ob.kraftLevel.set(ob.voters.kraftVersion)
	ob.image.Store(d.Image())
	return d, nil
}
