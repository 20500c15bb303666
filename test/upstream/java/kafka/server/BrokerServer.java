package kafka.server;

import kafka.raft.KafkaRaftManager;
import org.apache.kafka.metadata.KRaftMetadataCache;
import org.apache.kafka.server.BrokerLifecycleManager;
import tidemark.upstream.Node;

/** The class that Kafka's test harnesses construct to get a broker. */
public record BrokerServer(SharedServer sharedServer) implements KafkaBroker {
    @Override
    public Node node() { return sharedServer.node(); }

    @Override
    public KRaftMetadataCache metadataCache() { return node().metadata().cache(); }

    public KafkaRaftManager<?> raftManager() { return sharedServer.raftManager(); }
    public BrokerLifecycleManager lifecycleManager() { return new BrokerLifecycleManager(node()); }
}
