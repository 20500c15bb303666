package broker

import (
	"context"
	"time"

	"tidemark/internal/broker/loggers"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/coordinators/coordinator"
	"tidemark/internal/coordinators/txn"
	"tidemark/internal/kafka/metadata"
)

// markerRetryAfter is the pause before retrying a failed write of a marker or of the record that ends a transaction.
const markerRetryAfter = 100 * time.Millisecond

// makeCoordinators creates the coordinators. They load a partition when this broker becomes its leader.
func (b *Broker) makeCoordinators(context.Context) error {
	c := b.config()
	b.producerIDs = &coordinator.ProducerIDs{Door: b.quorum, Image: b.quorum.Image, NodeID: c.NodeID}
	b.markers = &coordinator.LocalMarkers{Clock: time.Now, Timeout: c.RequestTimeout}
	o := coordinator.TransactionsOptions{
		Machine: txn.Options{MaxTimeoutMs: int32(c.Transactions.MaxTimeout.Milliseconds()),
			ExpirationMs: c.Transactions.IDExpiration.Milliseconds(), Version: b.transactionVersion,
			NewProducerID: b.producerIDs.New},
		Image: b.quorum.Image, Markers: b.markers, Clock: time.Now, Timer: replica.RealTimer,
		Logger:      b.loggers.Logger(loggers.Coordinator),
		ExpireEvery: c.Transactions.ExpireInterval, RetryAfter: markerRetryAfter, WriteTimeout: c.RequestTimeout,
		AdmitRetryAfter: c.Transactions.AddRetryBackoff, AdmitRetryMax: c.Transactions.AddRetryBackoffMax,
		LoadBytes: int(c.Transactions.LoadBufferSizeBytes), Loaded: b.metrics.LoadTimer("transaction"),
	}
	if b.member != nil {
		routes := &coordinator.Routes{NodeID: c.NodeID, Image: b.quorum.Image, Connect: b.connectForTransactions,
			Local: b.markers, Logger: o.Logger}
		b.quorum.Subscribe(routes.Apply)
		o.Markers, o.Routes, b.producerIDs.Timer = routes, routes, replica.RealTimer
	}
	b.transactions = coordinator.NewTransactions(o)
	b.makeShareState(o.Routes)
	b.makeShareFetches()
	b.makeGroups(c)
	return nil
}

func (b *Broker) connectForTransactions(other *metadata.Broker) (coordinator.Conn, error) {
	return b.connectToBroker(other, b.config().RequestTimeout)
}

// transactionVersion returns the finalized level of transaction.version, capped to the highest implemented level.
func (b *Broker) transactionVersion() int16 {
	return min(b.quorum.Image().FeatureLevel(transactionVersionFeature), builtFeatures[transactionVersionFeature].Max)
}

// transactionVersionFeature selects the protocol that ends transactions (KIP-890).
const transactionVersionFeature = "transaction.version"

// leadership notifies the coordinators when this broker gains or loses the leadership of a partition.
func (b *Broker) leadership(p *replica.Partition, leaderEpoch int32, leads bool) {
	if !b.readOnly() { // the coordinator would abort transactions that were left open
		b.transactions.Leadership(p, leaderEpoch, leads)
	}
	b.shares.Leadership(p, leaderEpoch, leads)
	b.groups.Leadership(p, leaderEpoch, leads)
	if !leads {
		b.shareFetches.Resign(p)
	}
}
