package broker

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"tidemark/internal/cluster/controller"
	"tidemark/internal/config"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/security/auth"
)

// makeAuthorizer creates the authorizer. It gets its ACLs later, from followACLs.
func (b *Broker) makeAuthorizer(context.Context) error {
	settings, err := b.static.Authorizer()
	if err != nil {
		return err
	}
	b.authorizer = auth.NewAuthorizer(auth.Options{Settings: settings, ReadOnly: b.readOnly() || b.standby(),
		Audit: b.audit, Refused: b.metrics.CountRefusal})
	if settings != nil {
		b.metrics.WatchACLs(b.authorizer)
		return nil
	}
	for _, key := range b.static.AuthorizerKeys() {
		b.log.Warn("config has no effect without an authorizer: every client may do everything", "key", key,
			"add", "authorizer.class.name="+config.StandardAuthorizer)
	}
	return nil
}

// followACLs loads the stored ACLs and every later change, which is then in force before its request is answered.
func (b *Broker) followACLs(context.Context) error {
	settings, err := b.static.Authorizer()
	if settings == nil {
		return err
	}
	if b.readOnly() {
		if err := cmp.Or(b.checkACLsAreFound(settings), b.checkACLsAreComplete()); err != nil {
			return err
		}
		b.changeACLs(metadata.NewImage(), b.found.stored)
	} else {
		inForce := metadata.NewImage()
		b.newest().Subscribe(func(_ *metadata.Delta, image *metadata.Image) {
			b.changeACLs(inForce, image)
			inForce = image
		})
	}
	b.warnOfAccess(settings)
	return nil
}

// changeACLs puts the ACLs of the image after in force, in place of those of before. In a cluster of Kafka 4.4, their
// hosts may be networks (KIP-1276).
func (b *Broker) changeACLs(before, after *metadata.Image) {
	removed, added := controller.ACLChanges(before, after)
	b.authorizer.Change(removed, added, after.MetadataVersion() > metadata.MaxMetadataVersion)
}

// checkACLsAreFound stops a read-only broker that would open every topic because it has no metadata log.
func (b *Broker) checkACLsAreFound(s *auth.Settings) error {
	if b.found.storedIn != "" || !s.AllowIfNoACL {
		return nil
	}
	return b.checkGuards([]config.Guard{{Key: config.ACLs, Lost: "allow.everyone.if.no.acl.found opens every topic, " +
		"because the given paths have no metadata log; to enforce the ACLs, add the directory with __cluster_metadata-0"}})
}

// checkACLsAreComplete stops a read-only broker whose metadata log is damaged, because the lost part may revoke rights.
func (b *Broker) checkACLsAreComplete() error {
	if b.found.unreadable == nil ||
		b.checkGuards([]config.Guard{{Key: config.ACLs, Lost: "the latest changes of ACLs may be missing"}}) == nil {
		return nil
	}
	return fmt.Errorf("the latest changes of ACLs may be missing, because part of the metadata log cannot be read: %w; "+
		"to serve with the ACLs that were found, pass --set tidemark.without.guards=%s", b.found.unreadable, config.ACLs)
}

// warnOfAccess logs settings that lock out the operator or that protect nothing.
func (b *Broker) warnOfAccess(s *auth.Settings) {
	if b.authorizer.NumACLs() == 0 && len(s.SuperUsers) == 0 && !s.AllowIfNoACL {
		b.log.Warn("there is no super user and no ACL, so every client is refused and none can create the first ACL",
			"add", "super.users=User:NAME")
	}
	onCluster := func(a auth.ACL) bool { return a.Type == auth.ClusterType }
	if s.AllowIfNoACL && !slices.ContainsFunc(slices.Collect(b.authorizer.ACLs()), onCluster) {
		b.log.Warn("allow.everyone.if.no.acl.found is true and the cluster has no ACL, so every client has the rights " +
			"of an administrator; add one with kafka-acls --add --cluster")
	}
	for _, p := range s.SuperUsers {
		if p.Type != auth.Anonymous.Type || strings.Contains(p.Name, "User:") {
			b.log.Warn("an entry of super.users looks wrong; write them like User:alice;User:bob", "entry", p.String())
		}
	}
}
