package org.apache.kafka.storage.internals.log;

import java.io.File;
import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.DeleteRecordsRequestData;
import org.apache.kafka.common.message.DeleteRecordsRequestData.DeleteRecordsPartition;
import org.apache.kafka.common.message.DeleteRecordsRequestData.DeleteRecordsTopic;
import org.apache.kafka.common.message.DescribeConfigsRequestData;
import org.apache.kafka.common.message.DescribeConfigsRequestData.DescribeConfigsResource;
import org.apache.kafka.common.message.DescribeConfigsResponseData;
import org.apache.kafka.common.message.ListOffsetsRequestData;
import org.apache.kafka.common.message.ListOffsetsRequestData.ListOffsetsPartition;
import org.apache.kafka.common.message.ListOffsetsRequestData.ListOffsetsTopic;
import org.apache.kafka.common.message.ListOffsetsResponseData;
import org.apache.kafka.common.message.ListOffsetsResponseData.ListOffsetsPartitionResponse;
import org.apache.kafka.common.message.ProduceRequestData;
import org.apache.kafka.common.message.ProduceRequestData.PartitionProduceData;
import org.apache.kafka.common.message.ProduceRequestData.TopicProduceData;
import org.apache.kafka.common.message.ProduceResponseData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.record.internal.FileRecords.TimestampAndOffset;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.requests.ListOffsetsRequest;
import org.apache.kafka.storage.internals.checkpoint.PartitionMetadataFile;
import tidemark.upstream.Node;

/** Turns calls on a log into requests, so that Tidemark computes the results. */
public record UnifiedLog(Node node, TopicPartition topicPartition, File dir) {
    private static final int TIMEOUT_MS = 30_000;
    /** Followers also respond to this replica id, and it is not limited by the high watermark. */
    private static final int ANY_REPLICA = ListOffsetsRequest.DEBUGGING_REPLICA_ID;

    public long logStartOffset() { return listOffset(ANY_REPLICA, ListOffsetsRequest.EARLIEST_TIMESTAMP).offset(); }
    public long logEndOffset() { return listOffset(ANY_REPLICA, ListOffsetsRequest.LATEST_TIMESTAMP).offset(); }
    public String parentDir() { return dir.getParent(); }
    public int numberOfSegments() { return dir.list((parent, name) -> name.endsWith(".log")).length; }

    // Tests call these after they have changed a log directly. The requests that replace such changes include them.
    public void flush(boolean active) {}
    public long updateHighWatermark(long offset) { return offset; }
    public int deleteOldSegments() { return 0; }

    /** No request rolls a segment, so this adds an empty one during a restart. */
    public LogSegment roll() throws IOException {
        File segment = LogFileUtils.logFile(dir, logEndOffset());
        node.stop(false);
        segment.createNewFile();
        node.start();
        return null;
    }

    public Optional<PartitionMetadataFile> partitionMetadataFile() {
        return Optional.of(new PartitionMetadataFile(PartitionMetadataFile.newFile(dir), new LogDirFailureChannel(1)));
    }

    public OffsetResultHolder fetchOffsetByTimestamp(long timestamp, Optional<?> remote) {
        return new OffsetResultHolder(Optional.of(listOffset(ListOffsetsRequest.CONSUMER_REPLICA_ID, timestamp))
            .filter(found -> found.offset() >= 0)
            .map(found -> new TimestampAndOffset(found.timestamp(), found.offset(), Optional.of(found.leaderEpoch()))));
    }

    public LogAppendInfo appendAsLeader(MemoryRecords records, int epoch) {
        var partition = new PartitionProduceData().setIndex(topicPartition.partition()).setRecords(records);
        var topic = new TopicProduceData().setName(topicPartition.topic()).setPartitionData(List.of(partition));
        var request = new ProduceRequestData().setAcks((short) -1).setTimeoutMs(TIMEOUT_MS);
        request.topicData().add(topic);
        var response = (ProduceResponseData) node.send(request, 9);
        Errors.forCode(response.responses().iterator().next().partitionResponses().get(0).errorCode()).maybeThrow();
        return null;
    }

    public boolean maybeIncrementLogStartOffset(long offset, LogStartOffsetIncrementReason reason) {
        var partition = new DeleteRecordsPartition().setPartitionIndex(topicPartition.partition()).setOffset(offset);
        var topic = new DeleteRecordsTopic().setName(topicPartition.topic()).setPartitions(List.of(partition));
        node.send(new DeleteRecordsRequestData().setTimeoutMs(TIMEOUT_MS).setTopics(List.of(topic)), 2);
        return true;
    }

    public LogConfig config() {
        var topic = new DescribeConfigsResource().setResourceType(ConfigResource.Type.TOPIC.id())
            .setResourceName(topicPartition.topic()).setConfigurationKeys(null);
        var request = new DescribeConfigsRequestData().setResources(List.of(topic));
        Map<String, String> values = new HashMap<>();
        ((DescribeConfigsResponseData) node.send(request, 4)).results().get(0).configs()
            .forEach(config -> values.put(config.name(), config.value()));
        return new LogConfig(values);
    }

    private ListOffsetsPartitionResponse listOffset(int replicaId, long time) {
        var partition = new ListOffsetsPartition().setPartitionIndex(topicPartition.partition()).setTimestamp(time);
        var topic = new ListOffsetsTopic().setName(topicPartition.topic()).setPartitions(List.of(partition));
        var request = new ListOffsetsRequestData().setReplicaId(replicaId).setTopics(List.of(topic));
        return ((ListOffsetsResponseData) node.send(request, 7)).topics().get(0).partitions().get(0);
    }
}
