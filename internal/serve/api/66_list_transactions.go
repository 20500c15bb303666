package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/coordinators/txn"
	"tidemark/internal/security/auth"
)

// ListTransactions (66) lists the transactions that this broker coordinates.
//
// v0: KIP-664. v1: by duration (KIP-994). v2: by pattern (KIP-1152).

func (a *API) listTransactions(c *call, request *kmsg.ListTransactionsRequest) kmsg.Response {
	response := newResponse[*kmsg.ListTransactionsResponse](request)
	f, unknown, err := transactionFilter(request)
	if err != nil {
		response.ErrorCode = a.reportError(c, kerr.InvalidRegularExpression)
		return response
	}
	all, err := awaitList(a, c, func(done func([]txn.Listed, error)) { a.Transactions.List(f, done) })
	if err != nil {
		response.ErrorCode = a.reportError(c, err)
		return response
	}
	response.UnknownStateFilters = unknown
	response.TransactionStates = slices.Grow(response.TransactionStates, len(all))
	for _, listed := range all {
		if !a.allowedUnasked(c, auth.Describe, auth.TransactionalID(listed.ID)) {
			continue
		}
		response.TransactionStates = append(response.TransactionStates,
			kmsg.ListTransactionsResponseTransactionState{TransactionalID: listed.ID, ProducerID: listed.ProducerID,
				TransactionState: listed.State.String()})
	}
	return response
}

// transactionFilter builds the filter of a request. It also returns the unknown state names, which the response lists.
func transactionFilter(request *kmsg.ListTransactionsRequest) (f txn.Filter, unknown []string, err error) {
	slices.Sort(request.ProducerIDFilters)
	f = txn.Filter{ProducerIDs: request.ProducerIDFilters, MinDurationMs: -1, OnlyStates: len(request.StateFilters) > 0}
	if request.Version >= 1 {
		f.MinDurationMs = request.DurationFilterMillis
	}
	seen := seenNames[string]{}
	for _, name := range request.StateFilters {
		if seen.seenBefore(name) {
			continue
		}
		if s, ok := txn.ParseState(name); ok {
			f.States = append(f.States, s)
		} else {
			unknown = append(unknown, name)
		}
	}
	if p := request.TransactionalIDPattern; request.Version >= 2 && p != nil && *p != "" {
		f.Pattern, err = txn.CompilePattern(*p)
	}
	return f, unknown, err
}
