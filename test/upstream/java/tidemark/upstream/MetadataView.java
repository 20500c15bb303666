package tidemark.upstream;

import java.io.File;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.image.MetadataDelta;
import org.apache.kafka.image.MetadataImage;
import org.apache.kafka.image.MetadataProvenance;
import org.apache.kafka.metadata.KRaftMetadataCache;
import org.apache.kafka.metadata.MetadataRecordSerde;
import org.apache.kafka.server.common.KRaftVersion;

/** A node's metadata, which Kafka's own code replays from the log that the node has written. */
public final class MetadataView {
    /** A node does not report which offset it has applied, so a test sees a record once it is this old. */
    private static final long APPLY_MS = 200;

    private final KafkaConfig config;
    private final KRaftMetadataCache cache;
    private final Map<File, Long> replayedSizes = new HashMap<>();
    private long endOffset;

    MetadataView(KafkaConfig config) {
        this.config = config;
        this.cache = new KRaftMetadataCache(config.nodeId(), () -> KRaftVersion.KRAFT_VERSION_0);
    }

    public File directory() { return new File(config.metadataLogDir(), "__cluster_metadata-0"); }
    public MetadataImage image() { return cache().currentImage(); }

    public KRaftMetadataCache cache() {
        catchUp();
        return cache;
    }

    /** Returns the node's configs, including the dynamic ones. */
    public KafkaConfig config() {
        catchUp();
        return config;
    }

    public synchronized long endOffset() {
        catchUp();
        return endOffset;
    }

    private synchronized void catchUp() {
        File[] segments = directory().listFiles((parent, name) -> name.endsWith(".log"));
        if (segments == null) {
            return;
        }
        Arrays.sort(segments);
        for (File segment : segments) {
            Long size = segment.length();
            if (!size.equals(replayedSizes.put(segment, size))) {
                replay(Unchecked.call(() -> Files.readAllBytes(segment.toPath())));
                Unchecked.sleep(segment.lastModified() + APPLY_MS - System.currentTimeMillis());
            }
        }
    }

    private void replay(byte[] segment) {
        MetadataDelta delta = new MetadataDelta.Builder().setImage(cache.currentImage()).build();
        for (var batch : MemoryRecords.readableRecords(ByteBuffer.wrap(segment)).batches()) {
            if (batch.lastOffset() >= endOffset && !batch.isControlBatch()) {
                batch.forEach(record -> replay(delta, record.value()));
            }
            endOffset = Math.max(endOffset, batch.nextOffset());
        }
        cache.setImage(delta.apply(new MetadataProvenance(endOffset - 1, 0, 0, true)));
        if (delta.configsDelta() != null && delta.configsDelta().changes().keySet().stream()
                .anyMatch(resource -> resource.type() == ConfigResource.Type.BROKER)) {
            applyDynamicConfigs();
        }
    }

    private static void replay(MetadataDelta delta, ByteBuffer value) {
        var record = MetadataRecordSerde.INSTANCE.read(new ByteBufferAccessor(value), value.remaining()).message();
        if (!record.getClass().getName().endsWith("TransactionRecord")) {
            delta.replay(record);
        }
    }

    private void applyDynamicConfigs() {
        Map<Object, Object> props = new HashMap<>(config.props());
        for (String broker : List.of("", String.valueOf(config.nodeId()))) {
            props.putAll(cache.config(new ConfigResource(ConfigResource.Type.BROKER, broker)));
        }
        config.updateCurrentConfig(new KafkaConfig(props, false));
    }
}
