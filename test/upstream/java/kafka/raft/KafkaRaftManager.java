package kafka.raft;

import java.util.Map;
import org.apache.kafka.raft.KafkaRaftClient;
import org.apache.kafka.raft.LogOffsetMetadata;
import org.apache.kafka.raft.RaftLog;
import tidemark.upstream.Interfaces;
import tidemark.upstream.Node;

/** A node's view of the quorum and the metadata log. */
public record KafkaRaftManager<T>(Node node) {
    public KafkaRaftClient<T> client() { return new KafkaRaftClient<>(node); }

    public RaftLog raftLog() {
        return Interfaces.implement(RaftLog.class,
            Map.of("endOffset", args -> new LogOffsetMetadata(node.metadata().endOffset())));
    }
}
