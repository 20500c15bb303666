import io.aiven.kafka.tieredstorage.storage.BytesRange;
import io.aiven.kafka.tieredstorage.storage.ObjectKey;
import io.aiven.kafka.tieredstorage.storage.StorageBackendException;
import io.aiven.kafka.tieredstorage.storage.filesystem.FileSystemStorage;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Map;

/**
 * The folder back end of Aiven's plug-in, which adds a line to the file "counts.file" for each download. The line is the
 * number of bytes that were asked for. The S3 back end sends one request for each of these calls.
 */
public final class CountingStorage extends FileSystemStorage {
    private Path root;
    private Path counts;

    @Override
    public void configure(Map<String, ?> configs) {
        super.configure(configs);
        root = Path.of((String) configs.get("root"));
        counts = Path.of((String) configs.get("counts.file"));
    }

    @Override
    public InputStream fetch(ObjectKey key) throws StorageBackendException {
        count(root.resolve(key.value()).toFile().length());
        return super.fetch(key);
    }

    @Override
    public InputStream fetch(ObjectKey key, BytesRange range) throws StorageBackendException {
        if (!range.isEmpty()) {
            count(range.size());
        }
        return super.fetch(key, range);
    }

    private synchronized void count(long bytes) throws StorageBackendException {
        try {
            Files.writeString(counts, bytes + "\n", StandardOpenOption.CREATE, StandardOpenOption.APPEND);
        } catch (IOException e) {
            throw new StorageBackendException("cannot count in " + counts, e);
        }
    }
}
