package tidemark.upstream;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.stream.Collectors;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.config.types.Password;
import org.apache.kafka.metadata.authorizer.StandardAuthorizer;

/** The changes that the adapter makes to a test's broker configs, except those of {@link LoginProxy}. */
final class NodeProperties {
    private NodeProperties() {}

    /** Returns the configs with the changes that the test must see. */
    static KafkaConfig forTest(KafkaConfig config) {
        Map<Object, Object> props = new HashMap<>(config.props());
        props.put("unstable.api.versions.enable", "false"); // Tests read this to choose their request versions.
        if ("".equals(props.get("group.share.persister.class.name"))) { // Tidemark always stores share groups.
            for (String key : List.of("replication.factor", "min.isr", "num.partitions")) {
                props.putIfAbsent("share.coordinator.state.topic." + key, "1");
            }
        }
        // The default of 50 partitions makes tests slower, and only this class relies on it.
        if (!Runner.isRunning("kafka.server.AddPartitionsToTxnRequestServerTest")) {
            for (String topic : List.of("offsets.topic", "transaction.state.log", "share.coordinator.state.topic")) {
                props.putIfAbsent(topic + ".num.partitions", "3");
            }
        }
        return new KafkaConfig(props, false);
    }

    /** Kafka's tests assume Kafka's defaults for flushing, replication and deleted topics. */
    private static void useKafkasDefaults(Node node, Properties props) {
        if (node.isSingle()) {
            props.putIfAbsent("log.flush.scheduler.interval.ms", String.valueOf(Long.MAX_VALUE));
        } else if (props.getProperty("process.roles", "").contains("controller")) {
            props.putIfAbsent("default.replication.factor", "1");
            props.putIfAbsent("min.insync.replicas", "1");
        }
        if (!props.containsKey("log.segment.delete.delay.ms")) {
            props.putIfAbsent("tidemark.deleted.topics.keep.ms", "60000");
        }
    }

    /** Returns the content of a node's config file. */
    static Properties forProcess(Node node) throws IOException {
        Properties props = new Properties();
        node.config().props().forEach((key, value) -> {
            if (value != null) {
                props.put(key, text(value));
            }
        });
        fillInPorts(node, props);
        if (!props.containsKey("log.dir")) {
            props.putIfAbsent("log.dirs", node.config().metadataLogDir());
        }
        props.put("tidemark.admin.listener", node.servesMetrics() ? "127.0.0.1:" + Node.ADMIN_PORT : "");
        props.put("tidemark.api.versions", "kafka");
        props.put("tidemark.oauth.unsecured", "true");
        useKafkasDefaults(node, props);
        if (node.isCombined() && !node.isSingle()) {
            props.put("tidemark.controller.open", "true");
        }
        String jaas = System.getProperty("java.security.auth.login.config");
        if (jaas != null && Files.exists(Path.of(jaas))) {
            props.put("tidemark.jaas.file", jaas);
        }
        if (props.getProperty("remote.log.storage.manager.class.name", "").matches(".*(NoOp|LocalTiered).*")) {
            useDirectoryAsRemoteStorage(node, props);
        }
        replaceSecurityPlugins(props);
        return props;
    }

    /** Replaces those plugins of Kafka's tests whose effect is also available through configs. */
    private static void replaceSecurityPlugins(Properties props) {
        String builder = props.getProperty("principal.builder.class", "");
        String serverRules = "RULE:^O=A server,.*$/server/,RULE:^.*,CN=super-user$/server/,";
        if (builder.endsWith("ReturningAuthorized")) {
            props.remove("principal.builder.class");
            props.remove("authorizer.class.name");
        } else if (builder.startsWith("kafka.api.SslEndToEndAuthorizationTest")) {
            props.remove("principal.builder.class");
            props.put("ssl.principal.mapping.rules", serverRules + "DEFAULT");
        } else if (builder.startsWith("kafka.api.SslAdminIntegrationTest")) {
            props.remove("principal.builder.class");
            props.put("ssl.principal.mapping.rules", serverRules + "RULE:^.*,CN=client$/client/,RULE:^.+$/ANONYMOUS/");
        }
        if (props.getProperty("authorizer.class.name", "").endsWith("TestableStandardAuthorizer")) {
            props.put("authorizer.class.name", StandardAuthorizer.class.getName());
        }
    }

    private static void fillInPorts(Node node, Properties props) {
        for (String key : List.of("listeners", "advertised.listeners")) {
            props.computeIfPresent(key, (k, list) -> text(Arrays.stream(list.toString().split(",")).map(String::trim)
                .map(l -> l.endsWith(":0") ? l.replaceAll(":0$", ":" + node.port(l.split(":")[0])) : l).toList()));
        }
        props.computeIfPresent("listener.security.protocol.map", (k, list) -> list.toString().replaceAll(",$", ""));
        if (props.getProperty("controller.quorum.voters", "").endsWith(":0")) {
            props.put("controller.quorum.voters", text(node.voters().entrySet().stream()
                .map(voter -> voter.getKey() + "@localhost:" + voter.getValue().getPort()).toList()));
        }
    }

    private static void useDirectoryAsRemoteStorage(Node node, Properties props) throws IOException {
        Path root = Path.of(System.getProperty("java.io.tmpdir"), "remote-" + node.clusterId());
        String plugin = "io.aiven.kafka.tieredstorage.";
        props.remove("remote.log.metadata.manager.class.name");
        props.put("remote.log.storage.manager.class.name", plugin + "RemoteStorageManager");
        props.put("rsm.config.storage.backend.class", plugin + "storage.filesystem.FileSystemStorage");
        props.put("rsm.config.storage.root", Files.createDirectories(root).toString());
        props.put("rsm.config.chunk.size", "4194304");
        for (String key : List.of("replication.factor", "min.isr", "num.partitions")) {
            props.put("rlmm.config.remote.log.metadata.topic." + key, "1");
        }
    }

    private static String text(Object value) {
        if (value instanceof Password password) {
            return password.value();
        }
        if (value instanceof Class<?> type) {
            return type.getName();
        }
        if (value instanceof Collection<?> list) {
            return list.stream().map(NodeProperties::text).collect(Collectors.joining(","));
        }
        return value.toString();
    }
}
