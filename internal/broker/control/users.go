package control

import (
	"context"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"fmt"
	"hash"
	"slices"
	"sync/atomic"

	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/cluster/metadata/quorum"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/security/auth"
	"tidemark/internal/security/sasl"
)

// activeController is the node's own controller while it is active.
type activeController interface {
	quorum.Submitter
	Image() *metadata.Image
}

// AddFirstUsers stores SCRAM users, given as passwords by name, if no broker has ever run. Later runs leave the users
// alone, so that a deleted user or an old password does not come back.
func AddFirstUsers(ctx context.Context, to activeController, passwords map[string]string) error {
	if hasHadBrokers(to.Image()) {
		return nil
	}
	credentials, err := credentialsOf(passwords)
	if err != nil {
		return err
	}
	for _, c := range credentials {
		command := controller.AlterUserScramCredentials{Upsertions: []controller.ScramUpsertion{c}}
		result, err := quorum.Ask[controller.AlterScramResult](ctx, to, command, auth.Anonymous)
		if err == nil && result.Users[0].Err != nil {
			err = result.Users[0].Err
		}
		if err != nil {
			return fmt.Errorf("create SCRAM user %q: %w", c.User, err)
		}
	}
	return nil
}

func hasHadBrokers(image *metadata.Image) bool {
	for range image.Brokers() {
		return true
	}
	return false
}

var scramDigests = map[int8]func() hash.Hash{controller.ScramSHA256: sha256.New, controller.ScramSHA512: sha512.New}

func credentialsOf(passwords map[string]string) (list []controller.ScramUpsertion, err error) {
	for user, password := range passwords {
		for mechanism := range scramDigests {
			c, err := newCredential(user, password, mechanism, sasl.Salt(rand.Text()), controller.MinScramIterations)
			if err != nil {
				return nil, fmt.Errorf("create SCRAM user %q: %w", user, err)
			}
			list = append(list, c)
		}
	}
	return list, nil
}

func newCredential(user, password string, mechanism int8, salt []byte, iterations int32,
) (controller.ScramUpsertion, error) {
	digest := scramDigests[mechanism]
	salted, err := pbkdf2.Key(digest, password, salt, int(iterations), digest().Size())
	return controller.ScramUpsertion{User: user, Mechanism: mechanism, Iterations: iterations, Salt: salt,
		SaltedPassword: salted}, err
}

// Users holds the SCRAM users of a node with the controller role. Controllers must authenticate to each other before
// they can commit anything, so it starts with the users on disk and includes the initial users until they are stored.
type Users struct {
	image   atomic.Pointer[metadata.Image]
	pending []controller.ScramUpsertion
}

// NewUsers returns the users in the image of the node's own log or bootstrap file.
func NewUsers(found *metadata.Image, firstUsers map[string]string) (u *Users, err error) {
	u = new(Users)
	if !hasHadBrokers(found) {
		u.pending, err = credentialsOf(firstUsers)
	}
	u.Follow(found)
	return u, err
}

// Image returns metadata that holds the users. It is safe for concurrent use.
func (u *Users) Image() *metadata.Image { return u.image.Load() }

// Follow updates the users from a newer image. Calls must not overlap.
func (u *Users) Follow(image *metadata.Image) {
	u.pending = slices.DeleteFunc(u.pending, func(c controller.ScramUpsertion) bool {
		return hasHadBrokers(image) || image.ScramCredential(c.User, c.Mechanism) != nil
	})
	if len(u.pending) > 0 {
		d := metadata.NewDelta(image)
		for _, c := range u.pending {
			_ = d.Replay(metadata.Record{Body: c.Record()}) // a credential depends on no other record
		}
		image = d.Image()
	}
	u.image.Store(image)
}
