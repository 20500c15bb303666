package org.apache.kafka.server;

import java.util.concurrent.CompletableFuture;
import tidemark.upstream.Node;

/** A broker's registration. A node is already unfenced when its startup returns. */
public record BrokerLifecycleManager(Node node) {
    public long brokerEpoch() { return node.metadata().image().cluster().broker(node.id()).epoch(); }
    public CompletableFuture<Void> initialUnfenceFuture() { return CompletableFuture.completedFuture(null); }
}
