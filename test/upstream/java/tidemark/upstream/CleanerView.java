package tidemark.upstream;

import java.io.File;
import java.util.List;
import java.util.concurrent.ConcurrentHashMap;
import kafka.log.LogManager;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.storage.internals.checkpoint.OffsetCheckpointFile;
import org.apache.kafka.storage.internals.log.CleanerConfig;
import org.apache.kafka.storage.internals.log.LogCleaner;

/** Follows the progress of compaction in the cleaner's checkpoint file. */
public final class CleanerView extends LogCleaner {
    private final LogManager logs;

    public CleanerView(LogManager logs) {
        super(new CleanerConfig(false), List.of(), new ConcurrentHashMap<>(), null, Time.SYSTEM);
        this.logs = logs;
    }

    @Override
    public boolean awaitCleaned(TopicPartition partition, long offset, long timeoutMs) throws InterruptedException {
        File file = new File(logs.getLog(partition, false).get().parentDir(), "cleaner-offset-checkpoint");
        OffsetCheckpointFile checkpoint = Unchecked.call(() -> new OffsetCheckpointFile(file, null));
        for (long waitedMs = 0; waitedMs < timeoutMs; waitedMs += 100) {
            if (checkpoint.read().getOrDefault(partition, -1L) >= offset) {
                return true;
            }
            Thread.sleep(100);
        }
        return false;
    }
}
