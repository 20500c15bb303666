package kafka.server;

import java.time.Duration;
import java.util.Map;
import java.util.Properties;
import kafka.log.LogManager;
import kafka.network.SocketServer;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.security.scram.internals.ScramMechanism;
import org.apache.kafka.common.security.token.delegation.internals.DelegationTokenCache;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.coordinator.group.GroupCoordinator;
import org.apache.kafka.metadata.BrokerState;
import org.apache.kafka.metadata.MetadataCache;
import org.apache.kafka.security.CredentialProvider;
import scala.Option;
import tidemark.upstream.Interfaces;
import tidemark.upstream.Node;

/** The broker role of a node. */
public interface KafkaBroker {
    Node node();
    MetadataCache metadataCache();

    default void startup() { node().start(); }
    default void shutdown(Duration timeout) { shutdown(); }
    default void awaitShutdown() {}
    default boolean isShutdown() { return !node().isRunning(); }
    default BrokerState brokerState() { return isShutdown() ? BrokerState.NOT_RUNNING : BrokerState.RUNNING; }
    default String clusterId() { return node().clusterId(); }
    default KafkaConfig config() { return isShutdown() ? node().config() : node().metadata().config(); }
    default int boundPort(ListenerName name) { return node().port(name.value()); }
    default SocketServer socketServer() { return new SocketServer(node()); }
    default Option<?> authorizerPlugin() { return Interfaces.authorizer(node()); }
    default KafkaApis dataPlaneRequestProcessor() { return new KafkaApis(node()); }
    default LogManager logManager() { return new LogManager(node()); }
    default ReplicaManager replicaManager() { return new ReplicaManager(node()); }

    default void shutdown() {
        if (!Node.isClusterClosing() && node().isCombined() && node().cluster().size() > 1) {
            throw new NoSuchMethodError("stopping only the broker of a combined node");
        }
        node().stop(Node.isClusterClosing());
    }

    /** Tests ask for these configs to create the offsets topic themselves. */
    default GroupCoordinator groupCoordinator() {
        Properties configs = new Properties();
        configs.put("cleanup.policy", "compact");
        configs.put("compression.type", "producer");
        configs.put("segment.bytes", config().getInt("offsets.topic.segment.bytes").toString());
        return Interfaces.implement(GroupCoordinator.class, Map.of("groupMetadataTopicConfigs", args -> configs));
    }

    default DelegationTokenCache tokenCache() {
        var cache = new DelegationTokenCache(ScramMechanism.mechanismNames());
        node().metadata().image().delegationTokens().tokens()
            .forEach((id, token) -> cache.addToken(id, token.tokenInformation()));
        return cache;
    }

    default CredentialProvider credentialProvider() {
        Utils.sleep(500); // Tests poll the result for a new user, but it is a copy.
        var provider = new CredentialProvider(ScramMechanism.mechanismNames(), tokenCache());
        node().metadata().image().scram().mechanisms().forEach((mechanism, users) ->
            users.forEach((user, data) -> provider.updateCredential(mechanism, user, data.toCredential())));
        return provider;
    }
}
