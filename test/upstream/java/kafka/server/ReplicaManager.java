package kafka.server;

import kafka.cluster.Partition;
import kafka.log.LogManager;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.metadata.MetadataCache;
import org.apache.kafka.storage.internals.log.UnifiedLog;
import scala.Option;
import tidemark.upstream.Node;

/** Finds a node's replicas in its metadata and its log directories. */
public record ReplicaManager(Node node) {
    public LogManager logManager() { return new LogManager(node); }
    public MetadataCache metadataCache() { return node.metadata().cache(); }
    public Option<UnifiedLog> localLog(TopicPartition partition) { return logManager().getLog(partition, false); }
    public UnifiedLog localLogOrException(TopicPartition partition) { return localLog(partition).get(); }

    public Option<Partition> onlinePartition(TopicPartition partition) {
        var state = metadataCache().getLeaderAndIsr(partition.topic(), partition.partition());
        if (!node.isRunning() || state.isEmpty()) {
            return Option.empty();
        }
        return localLog(partition).map(log -> new Partition(log, state.get()));
    }
}
