package org.apache.kafka.image.loader;

import tidemark.upstream.Node;

/** Lets a test wait until the running brokers have caught up with the controller. */
public record MetadataLoader(Node node) {
    public long lastAppliedOffset() { return node.isRunning() ? node.metadata().endOffset() - 1 : Long.MAX_VALUE; }
}
