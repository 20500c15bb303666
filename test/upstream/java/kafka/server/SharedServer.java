package kafka.server;

import java.net.InetSocketAddress;
import java.util.Collection;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import kafka.raft.KafkaRaftManager;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.image.loader.MetadataLoader;
import org.apache.kafka.metadata.properties.MetaPropertiesEnsemble;
import org.apache.kafka.server.ServerSocketFactory;
import tidemark.upstream.Node;

/** Kafka's test harnesses create one of these for each node, and pass it to the node's broker and controller. */
public final class SharedServer {
    private final Node node;
    private final MetaPropertiesEnsemble directories;

    public SharedServer(KafkaConfig config, MetaPropertiesEnsemble directories, Time time, Metrics metrics,
            CompletableFuture<Map<Integer, InetSocketAddress>> voters, Collection<InetSocketAddress> bootstrap,
            FaultHandlerFactory faults, ServerSocketFactory sockets) {
        this.directories = directories;
        this.node = new Node(config, directories.clusterId().orElseThrow(), voters, sockets);
    }

    Node node() { return node; }

    public MetaPropertiesEnsemble metaPropsEnsemble() { return directories; }
    public KafkaConfig controllerConfig() { return node.config(); }
    public MetadataLoader loader() { return new MetadataLoader(node); }
    public KafkaRaftManager<?> raftManager() { return new KafkaRaftManager<>(node); }
    public void stopForBroker() {}
    public void stopForController() {}
}
