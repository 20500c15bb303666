import java.io.*;
import java.nio.file.*;
import java.util.*;
import javax.security.auth.login.AppConfigurationEntry;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.security.oauthbearer.BrokerJwtValidator;
import org.apache.kafka.common.security.oauthbearer.internals.OAuthBearerClientInitialResponse;

import static javax.security.auth.login.AppConfigurationEntry.LoginModuleControlFlag.REQUIRED;

/** Checks a login with Kafka's classes for each line of input: a key set in hex, a space, and a token. */
public class Logins {
    public static void main(String[] args) throws Exception {
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = in.readLine()) != null; ) {
            String[] fields = line.split(" ", 2);
            Path set = Files.write(Files.createTempFile(Path.of(args[0]), "keys", ""), HexFormat.of().parseHex(fields[0]));
            System.setProperty("org.apache.kafka.sasl.oauthbearer.allowed.urls", "file:" + set);
            try {
                BrokerJwtValidator validator = new BrokerJwtValidator();
                validator.configure(new ConfigDef().withClientSaslSupport().parse(Map.of(
                    "sasl.oauthbearer.jwks.endpoint.url", "file:" + set, "sasl.oauthbearer.expected.audience", "kafka")),
                    "OAUTHBEARER", List.of(new AppConfigurationEntry("module", REQUIRED, Map.of())));
                byte[] message = ("n,,\1auth=Bearer " + fields[1] + "\1\1").getBytes();
                validator.validate(new OAuthBearerClientInitialResponse(message).tokenValue());
                System.out.println("answer accepted");
            } catch (Exception e) {
                System.out.println("answer " + e);
            }
        }
    }
}
