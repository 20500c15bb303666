package kafka.network;

import kafka.server.KafkaConfig;
import org.apache.kafka.common.network.ListenerName;
import tidemark.upstream.Node;

/** The ports of a node. */
public record SocketServer(Node node) {
    public int boundPort(ListenerName name) { return node.port(name.value()); }
    public KafkaConfig config() { return node.config(); }
}
