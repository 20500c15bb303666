import java.io.BufferedReader;
import java.io.File;
import java.io.InputStreamReader;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import kafka.server.KafkaConfig;
import kafka.server.KafkaRaftServer;
import kafka.tools.StorageTool;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.common.utils.Utils;

/**
 * Runs one Kafka server after another in this JVM, so that only the first pays for loading and compiling classes.
 *
 * <p>{@code Host PORT CLUSTER_ID} connects to that port on loopback and reads lines. The path of a settings file starts
 * a server, on directories that are formatted if they are new. The next line stops it. One byte answers each line when
 * its work is done. Nothing traps an exit or a halt: it ends the JVM, as does an exception from the start or the stop.
 */
public final class Host {
    public static void main(String[] args) {
        try (Socket test = new Socket(InetAddress.getByName("127.0.0.1"), Integer.parseInt(args[0]))) {
            BufferedReader in = new BufferedReader(new InputStreamReader(test.getInputStream(), StandardCharsets.UTF_8));
            for (String settings = in.readLine(); settings != null; settings = in.readLine()) {
                KafkaConfig config = KafkaConfig.fromProps(Utils.loadProps(settings), false);
                if (!new File(config.metadataLogDir(), "meta.properties").exists()) {
                    StorageTool.execute(new String[] {"format", "-t", args[1], "-c", settings}, System.out);
                }
                KafkaRaftServer server = new KafkaRaftServer(config, Time.SYSTEM);
                server.startup();
                test.getOutputStream().write(1);
                in.readLine();
                server.shutdown();
                server.awaitShutdown();
                test.getOutputStream().write(1);
            }
        } catch (Throwable e) {
            e.printStackTrace();
        }
        Runtime.getRuntime().halt(1);
    }
}
