import java.io.*;
import java.nio.ByteBuffer;
import java.security.*;
import java.security.cert.*;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.*;
import java.net.Socket;
import javax.net.ssl.*;
import org.apache.kafka.common.config.*;
import org.apache.kafka.common.config.internals.BrokerSecurityConfigs;
import org.apache.kafka.common.security.ssl.DefaultSslEngineFactory;

/**
 * Shows a chain to Kafka's TLS engines. A line of input has, in hex and with commas: Kafka's key, its certificate and its
 * trust store as PEM, the host that it expects, and the key and the certificates of the peer as DER. The answer has a
 * letter for each accepted handshake (C: as a client, S: as a server), and the first reason for a refusal.
 */
public class Handshakes {
    public static void main(String[] args) throws Exception {
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = in.readLine()) != null; ) {
            byte[][] fields = Arrays.stream(line.split(",", -1)).map(HexFormat.of()::parseHex).toArray(byte[][]::new);
            String verdicts = "", reason = "";
            for (char kind : "CS".toCharArray()) {
                try {
                    judge(fields, kind);
                    verdicts += kind;
                } catch (Exception e) {
                    verdicts += '-';
                    reason = reason.isEmpty() ? e.toString() : reason;
                }
            }
            System.out.println("answer " + verdicts + " " + reason);
        }
    }

    static void judge(byte[][] fields, char kind) throws Exception {
        Map<String, Object> configs = new ConfigDef().withClientSslSupport().parse(Map.of("ssl.keystore.type", "PEM",
            "ssl.keystore.key", new String(fields[0]), "ssl.keystore.certificate.chain", new String(fields[1]),
            "ssl.truststore.type", "PEM", "ssl.truststore.certificates", new String(fields[2])));
        configs.put(BrokerSecurityConfigs.SSL_CLIENT_AUTH_CONFIG, "required");
        DefaultSslEngineFactory factory = new DefaultSslEngineFactory();
        factory.configure(configs);
        SSLContext context = SSLContext.getInstance("TLS");
        Peer peer = new Peer(fields);
        context.init(new KeyManager[] {peer}, new TrustManager[] {peer}, null);
        SSLEngine other = context.createSSLEngine();
        other.setEnabledProtocols(new String[] {kind == 'C' ? "TLSv1.3" : "TLSv1.2"});
        String host = new String(fields[3]);
        if (kind == 'C') {
            other.setUseClientMode(true);
            shake(other, factory.createServerSslEngine("client", 1));
        } else {
            other.setUseClientMode(false);
            shake(factory.createClientSslEngine(host.isEmpty() ? "any" : host, 1, host.isEmpty() ? "" : "https"), other);
        }
    }

    /** Returns when each side has read a byte of the other. */
    static void shake(SSLEngine... engines) throws Exception {
        ByteBuffer[] wires = {ByteBuffer.allocate(1 << 18), ByteBuffer.allocate(1 << 18)};
        ByteBuffer[] unsent = {ByteBuffer.allocate(1), ByteBuffer.allocate(1)};
        ByteBuffer[] read = {ByteBuffer.allocate(1 << 15), ByteBuffer.allocate(1 << 15)};
        for (int turn = 0; read[0].position() == 0 || read[1].position() == 0; turn++) {
            if (turn == 1000) {
                throw new Error("the handshake does not end");
            }
            int i = turn % 2;
            engines[i].wrap(unsent[i], wires[i]);
            engines[i].unwrap(wires[1 - i].flip(), read[i]);
            wires[1 - i].compact();
            for (Runnable task; (task = engines[i].getDelegatedTask()) != null; ) {
                task.run();
            }
        }
    }

    /** Sends its chain whatever the other side asks for, and trusts everybody. */
    static class Peer extends X509ExtendedKeyManager implements X509TrustManager {
        final X509Certificate[] chain;
        final PrivateKey key;

        Peer(byte[][] fields) throws Exception {
            chain = new X509Certificate[fields.length - 5];
            for (int i = 0; i < chain.length; i++) {
                chain[i] = (X509Certificate) CertificateFactory.getInstance("X.509")
                    .generateCertificate(new ByteArrayInputStream(fields[5 + i]));
            }
            key = KeyFactory.getInstance(chain[0].getPublicKey().getAlgorithm())
                .generatePrivate(new PKCS8EncodedKeySpec(fields[4]));
        }

        String alias(String... types) { return List.of(types).contains(key.getAlgorithm()) ? "peer" : null; }

        public String chooseEngineClientAlias(String[] types, Principal[] issuers, SSLEngine e) { return alias(types); }
        public String chooseEngineServerAlias(String type, Principal[] issuers, SSLEngine e) { return alias(type); }
        public String chooseClientAlias(String[] types, Principal[] issuers, Socket s) { return null; }
        public String chooseServerAlias(String type, Principal[] issuers, Socket s) { return null; }
        public String[] getClientAliases(String type, Principal[] issuers) { return null; }
        public String[] getServerAliases(String type, Principal[] issuers) { return null; }
        public X509Certificate[] getCertificateChain(String alias) { return chain; }
        public PrivateKey getPrivateKey(String alias) { return key; }
        public void checkClientTrusted(X509Certificate[] chain, String type) {}
        public void checkServerTrusted(X509Certificate[] chain, String type) {}
        public X509Certificate[] getAcceptedIssuers() { return new X509Certificate[0]; }
    }
}
