package kafka.server;

import org.apache.kafka.metadata.MetadataCache;
import scala.Option;
import tidemark.upstream.Interfaces;
import tidemark.upstream.Node;

/** Tests reach a broker's metadata and authorizer through its request handler. */
public record KafkaApis(Node node) {
    public int brokerId() { return node.id(); }
    public String clusterId() { return node.clusterId(); }
    public Option<?> authorizerPlugin() { return Interfaces.authorizer(node); }
    public MetadataCache metadataCache() { return node.metadata().cache(); }

    public boolean isConsumerGroupProtocolEnabled() {
        return node.config().getList("group.coordinator.rebalance.protocols").contains("consumer")
            && node.metadata().image().features().finalizedVersions().containsKey("group.version");
    }
}
