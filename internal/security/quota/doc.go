// Package quota counts what clients use, and decides how long a client that exceeds its quota must wait.
//
// A [Manager] holds the limits that the metadata sets. For each [Kind] of quota it finds the [Limiter] that a client is
// charged to. Package api reports the resulting throttle time to the client, and package server mutes the connection.
// The arithmetic is Kafka's, to the millisecond.
//
// The owner of a limiter is the user, the client id, or the pair of both whose requests share one quota.
//
// Each kind has one lock, and no other lock is taken under it.
//
// Unlike in Kafka, a throttled consumer eventually gets every batch, even one that exceeds its quota window. The same
// request_percentage admits a different number of requests, because it measures Tidemark's own processing time. The
// broker tracks a client's usage only while the client has a quota, and for at most 10,000 users and client ids per
// quota type. It forgets a client that has been idle for an hour. When it reaches the limit, it forgets the client that
// has been idle the longest.
package quota
