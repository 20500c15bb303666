package broker

import (
	"context"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"fmt"
	"hash"

	"tidemark/internal/cluster/controller"
	"tidemark/internal/cluster/quorum"
	"tidemark/internal/security/auth"
	"tidemark/internal/security/sasl"
)

// addFirstUsers stores Options.FirstUsers if no broker has ever run. Later starts leave the users alone, so that a
// deleted user or an old password does not come back.
func (b *Broker) addFirstUsers(ctx context.Context) error {
	if count(b.quorum.Image().Brokers()) > 0 {
		return nil
	}
	for user, password := range b.opts.FirstUsers {
		err := b.addUser(ctx, user, password, controller.ScramSHA256, sha256.New)
		if err == nil {
			err = b.addUser(ctx, user, password, controller.ScramSHA512, sha512.New)
		}
		if err != nil {
			return fmt.Errorf("create SCRAM user %q: %w", user, err)
		}
	}
	return nil
}

func (b *Broker) addUser(ctx context.Context, user, password string, mechanism int8, digest func() hash.Hash) error {
	salt := sasl.Salt(rand.Text())
	salted, err := pbkdf2.Key(digest, password, salt, controller.MinScramIterations, digest().Size())
	if err != nil {
		return err
	}
	command := controller.AlterUserScramCredentials{Upsertions: []controller.ScramUpsertion{{User: user,
		Mechanism: mechanism, Iterations: controller.MinScramIterations, Salt: salt, SaltedPassword: salted}}}
	result, err := quorum.Ask[controller.AlterScramResult](ctx, b.quorum, command, auth.Anonymous)
	if err == nil && result.Users[0].Err != nil {
		return result.Users[0].Err
	}
	return err
}
