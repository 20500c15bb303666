package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/coordinators/txn"
	"tidemark/internal/security/auth"
)

// DescribeTransactions (65), served by the coordinator of a transactional id.
//
// v0: KIP-664.

func (a *API) describeTransactions(c *call, request *kmsg.DescribeTransactionsRequest) kmsg.Response {
	describe := func(id string, done func(kmsg.DescribeTransactionsResponseTransactionState)) {
		out := kmsg.NewDescribeTransactionsResponseTransactionState()
		out.TransactionalID = id
		if !a.allowed(c, auth.Describe, auth.TransactionalID(id)) {
			out.ErrorCode = a.reportError(c, kerr.TransactionalIDAuthorizationFailed)
			done(out)
			return
		}
		a.Transactions.Describe(id, func(d txn.Description, err error) {
			out.ErrorCode = a.reportError(c, err)
			if err == nil {
				a.describeTransaction(c, d, &out)
			}
			done(out)
		})
	}
	response := newResponse[*kmsg.DescribeTransactionsResponse](request)
	response.TransactionStates = queryEach(a, c, request.TransactionalIDs, itself, describe)
	return response
}

func (a *API) describeTransaction(c *call, d txn.Description, out *kmsg.DescribeTransactionsResponseTransactionState) {
	out.State, out.TimeoutMillis, out.StartTimestamp = d.State.String(), d.TimeoutMs, d.StartMs
	out.ProducerID, out.ProducerEpoch = d.ID, d.Epoch
	positions := map[string]int{} // in out.Topics
	for _, tp := range d.Partitions {
		i, known := positions[tp.Topic]
		if !known {
			i = len(out.Topics)
			positions[tp.Topic] = i
			out.Topics = append(out.Topics, kmsg.DescribeTransactionsResponseTransactionStateTopic{Topic: tp.Topic})
		}
		out.Topics[i].Partitions = append(out.Topics[i].Partitions, tp.Partition)
	}
	out.Topics = slices.DeleteFunc(out.Topics, func(t kmsg.DescribeTransactionsResponseTransactionStateTopic) bool {
		return !a.allowedUnasked(c, auth.Describe, auth.Topic(t.Topic))
	})
}
