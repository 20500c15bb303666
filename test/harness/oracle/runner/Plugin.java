import java.io.BufferedReader;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.Base64;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import org.apache.kafka.common.TopicIdPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.server.log.remote.storage.RemoteLogSegmentId;
import org.apache.kafka.server.log.remote.storage.RemoteLogSegmentMetadata;
import org.apache.kafka.server.log.remote.storage.RemoteLogSegmentState;
import org.apache.kafka.server.log.remote.storage.RemoteResourceNotFoundException;
import org.apache.kafka.server.log.remote.storage.RemoteStorageManager;

/**
 * Lets Aiven's plug-in read segments. The arguments are its settings, as KEY=VALUE. Each line of standard input is
 * <pre>
 * TOPIC TOPIC-ID PARTITION SEGMENT-ID START-OFFSET SIZE CUSTOM-METADATA-IN-BASE64 POSITION FOLDER
 * </pre>
 * with tabs between the fields. The folder gets the file LOG, with the log from that position on, and a file for each
 * index that there is, named after its type. The answer is a line with "ok", or with the exceptions.
 */
public final class Plugin {
    public static void main(String[] args) throws Exception {
        Map<String, String> settings = new HashMap<>();
        for (String arg : args) {
            String[] pair = arg.split("=", 2);
            settings.put(pair[0], pair[1]);
        }
        var plugin = (RemoteStorageManager) Class.forName("io.aiven.kafka.tieredstorage.RemoteStorageManager")
                .getConstructor().newInstance();
        plugin.configure(settings);
        var in = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = in.readLine()) != null; ) {
            try {
                read(plugin, line.split("\t", -1));
                System.out.println("ok");
            } catch (Exception e) {
                for (Throwable cause = e; cause != null; cause = cause.getCause()) {
                    System.out.print(cause.toString().replace('\n', ' ') + "; ");
                }
                System.out.println();
            }
        }
        System.exit(0);
    }

    private static void read(RemoteStorageManager plugin, String[] f) throws Exception {
        var partition = new TopicIdPartition(Uuid.fromString(f[1]), Integer.parseInt(f[2]), f[0]);
        long start = Long.parseLong(f[4]);
        int size = Integer.parseInt(f[5]);
        var custom = Optional.of(f[6]).filter(text -> !text.isEmpty())
                .map(text -> new RemoteLogSegmentMetadata.CustomMetadata(Base64.getDecoder().decode(text)));
        var segment = new RemoteLogSegmentMetadata(new RemoteLogSegmentId(partition, Uuid.fromString(f[3])), start,
                start, 0, 1, 0, size, custom, RemoteLogSegmentState.COPY_SEGMENT_FINISHED, Map.of(0, start));
        Path folder = Path.of(f[8]);
        for (var type : RemoteStorageManager.IndexType.values()) {
            try {
                save(plugin.fetchIndex(segment, type), folder.resolve(type.name()));
            } catch (RemoteResourceNotFoundException e) {
                if (type != RemoteStorageManager.IndexType.TRANSACTION) {
                    throw e;
                }
            }
        }
        if (size > 0) { // the plug-in has no range for an empty log, whoever wrote it
            save(plugin.fetchLogSegment(segment, Integer.parseInt(f[7])), folder.resolve("LOG"));
        }
    }

    private static void save(InputStream content, Path file) throws Exception {
        try (content) {
            Files.copy(content, file, StandardCopyOption.REPLACE_EXISTING);
        }
    }
}
