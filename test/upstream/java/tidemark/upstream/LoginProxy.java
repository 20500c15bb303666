package tidemark.upstream;

import java.io.Closeable;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.Properties;
import java.util.concurrent.Callable;
import java.util.concurrent.FutureTask;
import org.apache.kafka.common.message.SaslAuthenticateRequestData;
import org.apache.kafka.common.message.SaslHandshakeRequestData;
import org.apache.kafka.common.utils.Utils;

/**
 * Replaces the principal builder of the authorizer tests, a Java plugin that gives the connections of the listener
 * CLIENT the principal User:client. The proxy takes that listener's port, and logs each connection in with SASL.
 */
final class LoginProxy implements Closeable {
    private static final int FIRST_BROKER_PORT = 28000; // Each JVM has its own network namespace.

    private final ServerSocket listener;
    private final int brokerPort;

    private LoginProxy(int port, int brokerPort) throws IOException {
        this.listener = new ServerSocket(port, 50, InetAddress.getLoopbackAddress());
        this.brokerPort = brokerPort;
        inBackground(() -> {
            while (true) {
                Socket client = listener.accept();
                inBackground(() -> forward(client));
            }
        });
    }

    /** Removes the plugin from the properties, and returns a running proxy, or null if the node needs none. */
    static LoginProxy replacePrincipalBuilder(Node node, Properties props) throws IOException {
        if (!props.getProperty("principal.builder.class", "").contains("AbstractAuthorizerIntegrationTest")) {
            return null;
        }
        props.remove("principal.builder.class");
        props.put("super.users", "User:ANONYMOUS");
        if (node.isController()) {
            return null;
        }
        int port = node.port("CLIENT");
        int brokerPort = FIRST_BROKER_PORT + node.id();
        props.compute("listeners", (key, list) -> list.toString().replace(":" + port, ":" + brokerPort));
        props.compute("listener.security.protocol.map",
            (key, list) -> list.toString().replace("CLIENT:PLAINTEXT", "CLIENT:SASL_PLAINTEXT"));
        props.put("listener.name.client.sasl.enabled.mechanisms", "PLAIN");
        props.put("listener.name.client.plain.sasl.jaas.config",
            "org.apache.kafka.common.security.plain.PlainLoginModule required user_client=\"test\";");
        return new LoginProxy(port, brokerPort);
    }

    private long forward(Socket client) throws IOException {
        try (client; Socket broker = new Socket("localhost", brokerPort)) {
            client.setTcpNoDelay(true);
            broker.setTcpNoDelay(true);
            Wire.send(broker, new SaslHandshakeRequestData().setMechanism("PLAIN"), 1);
            Wire.send(broker, new SaslAuthenticateRequestData().setAuthBytes(Utils.utf8("\0client\0test")), 1);
            inBackground(() -> {
                try (client) {
                    return broker.getInputStream().transferTo(client.getOutputStream());
                }
            });
            return client.getInputStream().transferTo(broker.getOutputStream());
        }
    }

    /** Runs an action that ends when its socket is closed. Kafka's leak check ignores threads with this prefix. */
    private static void inBackground(Callable<?> action) {
        Thread thread = new Thread(new FutureTask<>(action), "junit-login-proxy");
        thread.setDaemon(true);
        thread.start();
    }

    @Override
    public void close() throws IOException {
        listener.close();
    }
}
