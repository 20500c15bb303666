package api

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/base/memlimit"
	"tidemark/internal/coordinators/txn"
	"tidemark/internal/security/auth"
)

// InitProducerId (22).
//
// v1: throttling. v2: flexible. v3: resumes an id and epoch (KIP-360). v4: PRODUCER_FENCED. v5: KIP-890.

// firstEpochInitVersion is the first version in which a producer sends its current id and epoch.
const firstEpochInitVersion = 3

func (a *API) initProducerID(c *call, request *kmsg.InitProducerIDRequest, done func(kmsg.Response)) {
	response := newResponse[*kmsg.InitProducerIDResponse](request)
	client := []any{"client_id", c.caller.ClientID, "user", c.caller.Principal.String(),
		"client", c.request.Conn.Remote.String()}
	if request.TransactionalID != nil {
		client = append(client, "transactional_id", *request.TransactionalID)
	}
	respond := func(p txn.Producer, err error) {
		if err == nil { // records have only the id, so this line is the way from a record to its application
			a.Logger.Info("producer id issued", append([]any{"producer_id", p.ID, "epoch", p.Epoch}, client...)...)
		}
		response.ProducerID, response.ProducerEpoch = p.ID, p.Epoch
		const fencedSince = 4 // the first version with PRODUCER_FENCED
		response.ErrorCode = a.txnErrorCode(c, fencedSince, err)
		done(response)
	}
	expected := txn.NoProducer
	if request.Version >= firstEpochInitVersion {
		expected = txn.Producer{ID: request.ProducerID, Epoch: request.ProducerEpoch}
	}
	id := request.TransactionalID
	switch {
	case id != nil && !a.allowed(c, auth.Write, auth.TransactionalID(*id)):
		respond(txn.NoProducer, kerr.TransactionalIDAuthorizationFailed)
	case id == nil && !a.mayWriteIdempotently(c):
		a.noteDenied(c, auth.IdempotentWrite, auth.Cluster)
		respond(txn.NoProducer, kerr.ClusterAuthorizationFailed)
	case (expected.ID == txn.NoProducerID) != (expected.Epoch == txn.NoProducerEpoch): // only one of them is set
		respond(txn.NoProducer, kerr.InvalidRequest)
	case id != nil:
		a.Transactions.Init(*id, request.TransactionTimeoutMillis, expected, func(p txn.Producer, err error) {
			if errors.Is(err, txn.ErrInvalidTimeout) {
				err = fmt.Errorf("%w (transaction.timeout.ms=%d)", err, request.TransactionTimeoutMillis)
			}
			respond(p, err)
		})
	default:
		if err := a.MemoryLimit.Admit(memlimit.NewState, "a new producer id"); err != nil {
			respond(txn.NoProducer, err)
			return
		}
		producerID, err := a.NewProducerID()
		if err != nil {
			respond(txn.NoProducer, err)
			return
		}
		a.noteLookup(c, auth.Resource{}, false)
		respond(txn.Producer{ID: producerID}, nil)
	}
}

// mayWriteIdempotently requires IDEMPOTENT_WRITE on the cluster or WRITE on at least one topic (KIP-679).
func (a *API) mayWriteIdempotently(c *call) bool {
	return a.allowedQuietly(c, auth.IdempotentWrite, auth.Cluster) ||
		a.Authorizer.AllowedOnAny(&c.caller, auth.Write, auth.TopicType)
}
