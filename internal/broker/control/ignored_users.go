package control

import (
	"bytes"
	"log/slog"
	"maps"
	"slices"

	"tidemark/internal/broker/listeners"
	"tidemark/internal/kafka/metadata"
)

const ignoredUsers = "initial SCRAM users of this node have no effect, because the cluster lacks them or has other " +
	"passwords for them: use kafka-configs --alter --user NAME to create a user or change a password"

// WarnOfFormattedUsers compares the users with which a controller was formatted with those of the cluster that it has
// just joined for the first time. Two hashes can only be compared if they have the same salt.
func WarnOfFormattedUsers(log *slog.Logger, formatted, cluster *metadata.Image) {
	ignored, replaced := map[string]bool{}, map[string]bool{}
	for own := range formatted.ScramCredentials() {
		switch stored := cluster.ScramCredential(own.Name, own.Mechanism); {
		case stored != nil && (!bytes.Equal(stored.Salt, own.Salt) || stored.Iterations != own.Iterations):
			replaced[own.Name] = true
		case stored == nil || !bytes.Equal(stored.StoredKey, own.StoredKey):
			ignored[own.Name] = true
		}
	}
	if len(ignored) > 0 {
		log.Warn(ignoredUsers, "users", slices.Sorted(maps.Keys(ignored)))
	}
	if len(replaced) > 0 {
		log.Info("the cluster already has these SCRAM users, so its passwords apply instead of those that this node was "+
			"formatted with", "users", slices.Sorted(maps.Keys(replaced)))
	}
}

// WarnOfFirstUsers warns about the users that [AddFirstUsers] will never store. It returns false if the cluster is so
// new that they may still be stored.
func WarnOfFirstUsers(log *slog.Logger, passwords map[string]string, cluster *metadata.Image) (checked bool) {
	if !hasHadBrokers(cluster) {
		return false
	}
	ignored := slices.DeleteFunc(slices.Sorted(maps.Keys(passwords)), func(user string) bool {
		found := false
		for mechanism := range scramDigests {
			stored := cluster.ScramCredential(user, mechanism)
			if stored != nil && !hasPassword(stored, passwords[user]) {
				return false
			}
			found = found || stored != nil
		}
		return found
	})
	if len(ignored) > 0 {
		log.Warn(ignoredUsers, "users", ignored)
	}
	return true
}

// WarnOfLogin warns if the controller would reject its own SCRAM login. The other controllers may still accept it,
// because their metadata can be newer.
func (u *Users) WarnOfLogin(log *slog.Logger, login listeners.SCRAMLogin) {
	switch stored := u.Image().ScramCredential(login.User, login.Mechanism); {
	case stored == nil:
		log.Warn("this controller authenticates as a SCRAM user that is not in its metadata, and a JAAS config does not "+
			"create one: format a new node with kafka-storage format --add-scram; in an existing cluster, create the user "+
			"with kafka-configs before you enable SCRAM on the controller listener", "user", login.User)
	case !hasPassword(stored, login.Password):
		log.Warn("this controller authenticates with a SCRAM password that differs from the one in its metadata: correct "+
			"the JAAS config of the controller listener", "user", login.User)
	}
}

func hasPassword(stored *metadata.UserScramCredentialRecord, password string) bool {
	c, err := newCredential(stored.Name, password, stored.Mechanism, stored.Salt, stored.Iterations)
	return err == nil && bytes.Equal(c.Record().StoredKey, stored.StoredKey)
}
