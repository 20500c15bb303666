package kafka.log;

import java.io.File;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.storage.internals.log.LogCleaner;
import org.apache.kafka.storage.internals.log.UnifiedLog;
import scala.Option;
import scala.collection.Seq;
import scala.jdk.javaapi.CollectionConverters;
import tidemark.upstream.CleanerView;
import tidemark.upstream.Node;

/** Finds logs by their directories. */
public record LogManager(Node node) {
    public Option<UnifiedLog> getLog(TopicPartition partition, boolean future) {
        String pattern = Pattern.quote(partition.toString()) + (future ? "\\..*-future" : "");
        for (File directory : directories()) {
            File[] found = directory.listFiles((parent, name) -> name.matches(pattern));
            if (found != null && found.length > 0) {
                return Option.apply(new UnifiedLog(node, partition, found[0]));
            }
        }
        return Option.empty();
    }

    public UnifiedLog getOrCreateLog(TopicPartition partition, boolean isNew, boolean future, Optional<?> topicId,
            Option<?> directory) {
        return getLog(partition, future).get();
    }

    public LogCleaner cleaner() { return new CleanerView(this); }
    public Seq<File> liveLogDirs() { return CollectionConverters.asScala(directories()); }

    private List<File> directories() {
        return node.config().logDirs().stream().map(path -> new File(path).getAbsoluteFile()).toList();
    }

    // Scala calls these methods for default arguments.
    public boolean getLog$default$2() { return false; }
    public boolean getOrCreateLog$default$2() { return false; }
    public boolean getOrCreateLog$default$3() { return false; }
    public Option<?> getOrCreateLog$default$5() { return Option.empty(); }
}
