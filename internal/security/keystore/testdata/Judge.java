import java.io.*;
import java.security.KeyStore;
import java.security.cert.*;
import java.security.cert.Certificate;
import java.util.*;
import javax.security.auth.x500.X500Principal;
import org.apache.kafka.common.config.*;
import org.apache.kafka.common.security.ssl.*;

import static java.nio.charset.StandardCharsets.UTF_8;

/** Answers each line of its input with Kafka's classes. Questions and answers are in hex; fields end with a comma. */
public class Judge {
    public static void main(String[] args) {
        HexFormat hex = HexFormat.of();
        StringBuilder out = new StringBuilder();
        new BufferedReader(new InputStreamReader(System.in)).lines().forEach(line -> {
            byte[][] fields = Arrays.stream(line.split(",", -1)).map(hex::parseHex).toArray(byte[][]::new);
            String answer;
            try {
                answer = switch (new String(fields[0], UTF_8)) {
                    case "name" -> new X500Principal(fields[1]).getName();
                    case "rules" -> user(new String(fields[1], UTF_8), new String(fields[2], UTF_8));
                    case "stores" -> stores(config(fields[1]));
                    default -> "=" + config(fields[1]).originals().get("value");
                };
            } catch (Exception e) {
                answer = "! " + e.getMessage();
            }
            out.append("answer ").append(hex.formatHex(answer.getBytes(UTF_8))).append('\n');
        });
        System.out.print(out);
    }

    static String user(String rules, String name) {
        SslPrincipalMapper mapper = SslPrincipalMapper.fromRules(rules);
        try {
            return "=" + mapper.getName(name);
        } catch (Exception e) {
            return "no user";
        }
    }

    static AbstractConfig config(byte[] text) throws IOException {
        Properties properties = new Properties();
        properties.load(new ByteArrayInputStream(text));
        return new AbstractConfig(new ConfigDef().withClientSslSupport(), properties, false);
    }

    static String stores(AbstractConfig config) throws Exception {
        DefaultSslEngineFactory factory = new DefaultSslEngineFactory();
        factory.configure(config.values());
        Set<String> lines = new TreeSet<>();
        for (String alias : aliases(factory.keystore())) {
            if (factory.keystore().isKeyEntry(alias)) {
                lines.add("key " + alias + subjects(factory.keystore().getCertificateChain(alias)));
            }
        }
        for (String alias : aliases(factory.truststore())) {
            lines.add("trust" + subjects(factory.truststore().getCertificate(alias)));
        }
        return String.join("; ", lines);
    }

    static List<String> aliases(KeyStore store) throws Exception {
        return store == null ? List.of() : Collections.list(store.aliases());
    }

    static String subjects(Certificate... chain) {
        String text = "";
        for (Certificate c : chain) {
            text += " " + ((X509Certificate) c).getSubjectX500Principal().getName();
        }
        return text;
    }
}
