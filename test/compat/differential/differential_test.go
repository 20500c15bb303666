// Package differential sends the same requests to Kafka and to Tidemark and compares the responses field by field.
//
// Values that must differ (topic ids, producer ids, cluster ids, addresses, times) are replaced by names before the
// comparison. Without a build tag, Kafka's responses are replayed and Tidemark runs on a simulated clock. With the tag
// "oracle" both brokers are real processes. After adding or changing a request, record its test again:
//
//	make record PACKAGES=./test/compat/differential
//
// A test must send the same requests in every run: iterate over maps with byKey, and take seeds and the time from the
// pair.
//
// The part "newest" of the full tests omits three comparisons that fail against Kafka 4.4. That release gives some
// active tasks to other members (TestStreamsGroups), merges more adjacent state batches (TestShareState), and has
// another message for FENCED_STATE_EPOCH (TestShareState and TestShareDelivery).
package differential

import (
	"testing"

	"tidemark/test/harness/pair"
)

// TestDifferential runs every comparison against one pair of servers, in this order.
func TestDifferential(t *testing.T) { pair.Run(t, runDifferential) }

func runDifferential(t *testing.T, p *pair.Pair) {
	w := newWireTest(t, p)
	w.run(t, "ApiVersions", w.testApiVersions)
	w.run(t, "Metadata", w.testMetadata)
	w.run(t, "CreateTopics", w.testCreateTopics)
	w.run(t, "DescribeConfigs", w.testDescribeConfigs)
	w.run(t, "Metadata topics", w.testMetadataTopics)
	w.run(t, "DeleteTopics", w.testDeleteTopics)
	w.run(t, "CreatePartitions", w.testCreatePartitions)
	w.run(t, "DescribeCluster", w.testDescribeCluster)
	w.run(t, "DescribeTopicPartitions", w.testDescribeTopicPartitions)
	w.run(t, "IncrementalAlterConfigs", w.testIncrementalAlterConfigs)
	w.run(t, "AlterConfigs", w.testAlterConfigs)
	w.run(t, "live configs", w.testLiveConfigs)
	w.run(t, "ACLs", w.testACLs)
	w.run(t, "logins", w.testLogins)
	w.run(t, "ElectLeaders", w.testElectLeaders)
	w.run(t, "reassignments", w.testReassignments)
	w.run(t, "log directories", w.testLogDirs)
	w.run(t, "features", w.testFeatures)
	w.run(t, "client quotas", w.testClientQuotas)
	w.run(t, "quotas of addresses", w.testAddressRate)
	w.run(t, "SCRAM credentials", w.testScramCredentials)
	w.run(t, "loggers", w.testLoggers)
	w.run(t, "DescribeQuorum", w.testDescribeQuorum)
	w.run(t, "ListConfigResources", w.testListConfigResources)
	w.run(t, "InitProducerId", w.testInitProducerID)
	w.run(t, "Produce", w.testProduce)
	w.run(t, "Produce many", w.testProduceMany)
	w.run(t, "append limits", w.testAppendLimits)
	w.run(t, "idempotence", w.testIdempotence)
	w.run(t, "ListOffsets", w.testListOffsets)
	w.run(t, "lookups", w.testLookups)
	w.run(t, "DeleteRecords", w.testDeleteRecords)
	w.run(t, "reports", w.testReports)
	w.run(t, "OffsetForLeaderEpoch", w.testOffsetForLeaderEpoch)
	w.run(t, "Fetch", w.testFetch)
	w.run(t, "fetch by a stranger", w.testStrangerFetch)
	w.run(t, "fetch session", w.testFetchSession)
	w.run(t, "long poll", w.testLongPoll)
	w.run(t, "sessions", w.testSessions)
	w.run(t, "hostile bytes", w.testHostileBytes)
	w.run(t, "before the restart", w.testBeforeRestart)
	w.restart(t)
	w.run(t, "after the restart", w.testAfterRestart)
	w.stop(t)
}
