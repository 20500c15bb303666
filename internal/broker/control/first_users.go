package control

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

// AddFirstUsers stores SCRAM users, given as passwords by name, if no broker has ever run. Later starts leave the users
// alone, so that a deleted user or an old password does not come back.
func AddFirstUsers(ctx context.Context, source quorum.Source, passwords map[string]string) error {
	for range source.Image().Brokers() {
		return nil
	}
	for user, password := range passwords {
		err := addUser(ctx, source, user, password, controller.ScramSHA256, sha256.New)
		if err == nil {
			err = addUser(ctx, source, user, password, controller.ScramSHA512, sha512.New)
		}
		if err != nil {
			return fmt.Errorf("create SCRAM user %q: %w", user, err)
		}
	}
	return nil
}

func addUser(ctx context.Context, door quorum.Door, user, password string, mechanism int8,
	digest func() hash.Hash) error {
	salt := sasl.Salt(rand.Text())
	salted, err := pbkdf2.Key(digest, password, salt, controller.MinScramIterations, digest().Size())
	if err != nil {
		return err
	}
	command := controller.AlterUserScramCredentials{Upsertions: []controller.ScramUpsertion{{User: user,
		Mechanism: mechanism, Iterations: controller.MinScramIterations, Salt: salt, SaltedPassword: salted}}}
	result, err := quorum.Ask[controller.AlterScramResult](ctx, door, command, auth.Anonymous)
	if err == nil && result.Users[0].Err != nil {
		return result.Users[0].Err
	}
	return err
}
