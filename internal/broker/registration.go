package broker

import (
	"context"

	"tidemark/internal/cluster/controller"
	"tidemark/internal/cluster/quorum"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/security/auth"
)

// followRegistration reacts to an administrator who has unregistered this broker or changed metadata.version.
func (b *Broker) followRegistration(image *metadata.Image) {
	before, id := b.followed, b.config().NodeID
	b.followed = image
	switch {
	case before == nil || before.Broker(id) == nil:
	case image.Broker(id) == nil:
		b.log.Error("this broker was unregistered and leads no partition; restart it to register it again")
	case image.MetadataVersion() > before.MetadataVersion():
		b.scheduler.Soon(b.refreshRegistration)
	}
}

// refreshRegistration records the facts about log directories that an older metadata.version could not hold.
func (b *Broker) refreshRegistration() {
	image := b.quorum.Image()
	self := image.Broker(b.config().NodeID)
	if self == nil || !metadata.SupportsDirectories(image.MetadataVersion()) {
		return
	}
	if len(self.LogDirs) == 0 {
		again := controller.RegisterBroker{Registration: b.registration(self.IncarnationID)}
		if _, err := b.quorum.Submit(context.Background(), again, auth.Anonymous); err != nil && !quorum.IsFailure(err) {
			b.log.Warn("cannot record the log directories in the metadata; the next start does it", "error", err)
		}
		b.assignDirectoriesSoon()
	}
	b.announceCordoned()
}
