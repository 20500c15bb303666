package controller

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/sha512"
	"hash"

	"tidemark/internal/kafka/metadata"
)

// The SCRAM mechanisms, with their numbers on the wire and in records.
const (
	ScramSHA256 int8 = 1
	ScramSHA512 int8 = 2
)

// The allowed range of hash iterations.
const (
	MinScramIterations = 4096
	MaxScramIterations = 16384
)

// ScramUpsertion sets a user's credential for one mechanism. SaltedPassword is the PBKDF2 hash of the password with the
// given salt and iterations.
type ScramUpsertion struct {
	User           string
	Mechanism      int8
	Iterations     int32
	Salt           []byte
	SaltedPassword []byte
}

// ScramDeletion removes the credential of a user for one mechanism.
type ScramDeletion struct {
	User      string
	Mechanism int8
}

// AlterUserScramCredentials changes credentials (KIP-554), at most one per user. Its result is an [AlterScramResult].
type AlterUserScramCredentials struct {
	Deletions  []ScramDeletion
	Upsertions []ScramUpsertion
}

// AlterScramResult lists each user once: first deletions, then upsertions, then rejections.
type AlterScramResult struct {
	Users []AlteredScram
}

// AlteredScram is the outcome for one user.
type AlteredScram struct {
	User string
	Err  *Error
}

func (c AlterUserScramCredentials) decide(d *decider) (any, error) {
	s := scramChanges{decider: d, records: map[string]metadata.Body{}, rejected: map[string]*Error{}}
	for _, x := range c.Deletions {
		s.take(x.User, func() (metadata.Body, *Error) { return s.deletion(x) })
	}
	for _, x := range c.Upsertions {
		s.take(x.User, func() (metadata.Body, *Error) { return upsertion(x) })
	}
	var res AlterScramResult
	for _, user := range s.users {
		if body, ok := s.records[user]; ok {
			d.add(0, body)
			s.removeTokens(body)
			res.Users = append(res.Users, AlteredScram{User: user})
		}
	}
	for _, user := range s.users {
		if err := s.rejected[user]; err != nil {
			res.Users = append(res.Users, AlteredScram{User: user, Err: err})
		}
	}
	return res, nil
}

// scramChanges gathers the changes of one command: each user has either a record or a rejection.
type scramChanges struct {
	*decider
	users    []string // in order of first appearance
	records  map[string]metadata.Body
	rejected map[string]*Error
}

// take adds a user's change. The first error is kept; a second change for the same user rejects both.
func (s *scramChanges) take(user string, change func() (metadata.Body, *Error)) {
	if s.rejected[user] != nil {
		return
	}
	if _, twice := s.records[user]; twice {
		delete(s.records, user)
		s.rejected[user] = reject(ErrDuplicateResource, "A user credential cannot be altered twice in the same request")
		return
	}
	s.users = append(s.users, user)
	if !metadata.SupportsScram(s.level) {
		s.rejected[user] = reject(ErrUnsupportedVersion, "The current metadata.version does not support SCRAM")
		return
	}
	body, err := change()
	if err != nil {
		s.rejected[user] = err
		return
	}
	s.records[user] = body
}

func (s *scramChanges) deletion(x ScramDeletion) (metadata.Body, *Error) {
	if err := checkScram(x.User, x.Mechanism); err != nil {
		return nil, err
	}
	if s.Image.ScramCredential(x.User, x.Mechanism) == nil {
		return nil, reject(ErrResourceNotFound, "Attempt to delete a user credential that does not exist")
	}
	return &metadata.RemoveUserScramCredentialRecord{Name: x.User, Mechanism: x.Mechanism}, nil
}

// removeTokens removes the delegation tokens of a user whose last credential a record deletes. Kafka keeps them, so
// that the user can still authenticate.
func (s *scramChanges) removeTokens(body metadata.Body) {
	r, isDeletion := body.(*metadata.RemoveUserScramCredentialRecord)
	if !isDeletion {
		return
	}
	for _, mechanism := range []int8{ScramSHA256, ScramSHA512} {
		if mechanism != r.Mechanism && s.Image.ScramCredential(r.Name, mechanism) != nil {
			return
		}
	}
	for token := range s.Image.DelegationTokens() {
		if token.Owner == "User:"+r.Name {
			s.add(0, &metadata.RemoveDelegationTokenRecord{TokenID: token.TokenID})
		}
	}
}

func upsertion(x ScramUpsertion) (metadata.Body, *Error) {
	if err := checkScram(x.User, x.Mechanism); err != nil {
		return nil, err
	}
	switch {
	case x.Iterations < MinScramIterations:
		return nil, reject(ErrUnacceptableCredential, "Too few iterations")
	case x.Iterations > MaxScramIterations:
		return nil, reject(ErrUnacceptableCredential, "Too many iterations")
	case len(x.SaltedPassword) == 0:
		// Kafka fails here because Java's HMAC rejects an empty key.
		return nil, &Error{Reason: ErrUnknownServerError}
	}
	return x.Record(), nil
}

// Record returns the credential as it is stored. It does not check the credential.
func (x ScramUpsertion) Record() *metadata.UserScramCredentialRecord {
	stored, server := scramKeys(x.Mechanism, x.SaltedPassword)
	return &metadata.UserScramCredentialRecord{Name: x.User, Mechanism: x.Mechanism, Salt: x.Salt,
		StoredKey: stored, ServerKey: server, Iterations: x.Iterations}
}

func checkScram(user string, mechanism int8) *Error {
	switch {
	case user == "":
		return reject(ErrUnacceptableCredential, "Username must not be empty")
	case mechanism != ScramSHA256 && mechanism != ScramSHA512:
		return reject(ErrUnsupportedSaslMechanism, "Unknown SCRAM mechanism")
	}
	return nil
}

// scramKeys returns StoredKey and ServerKey of RFC 5802, section 3.
func scramKeys(mechanism int8, saltedPassword []byte) (stored, server []byte) {
	digest := sha256.New
	if mechanism == ScramSHA512 {
		digest = sha512.New
	}
	h := digest()
	h.Write(scramMAC(digest, saltedPassword, "Client Key"))
	return h.Sum(nil), scramMAC(digest, saltedPassword, "Server Key")
}

func scramMAC(digest func() hash.Hash, key []byte, text string) []byte {
	mac := hmac.New(digest, key)
	mac.Write([]byte(text))
	return mac.Sum(nil)
}
