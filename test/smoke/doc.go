// Package smoke is the small part of the tests with a live Kafka and stock clients that CI runs: the published demo,
// one directory handed to Kafka and back, the Java client and librdkafka. test/interop has the other cases.
//
//	go test -tags oracle ./test/smoke/...
package smoke
