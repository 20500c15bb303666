import java.nio.charset.StandardCharsets;
import java.nio.file.*;
import java.security.URIParameter;
import java.util.*;
import javax.security.auth.login.*;
import org.apache.kafka.common.config.types.Password;
import org.apache.kafka.common.security.JaasContext;

/** Reads lines of "text BASE64" or "file BASE64" from args[0], and writes what Kafka makes of each to args[1]. */
public class Jaas {
    public static void main(String[] args) throws Exception {
        System.setProperty("dir", "/etc");
        List<String> answers = new ArrayList<>();
        for (String line : Files.readAllLines(Path.of(args[0]))) {
            byte[] input = Base64.getDecoder().decode(line.substring(5));
            String answer = "";
            try {
                for (var module : line.startsWith("text") ? text(input) : file(input, Path.of(args[1]))) {
                    TreeMap<String, Object> options = new TreeMap<>();
                    module.getOptions().forEach((key, value) -> options.put("" + key, value));
                    answer += module.getLoginModuleName() + options;
                }
            } catch (Exception e) {
                answer = "! " + e.getMessage();
            }
            answers.add(Base64.getEncoder().encodeToString(answer.getBytes(StandardCharsets.UTF_8)));
        }
        Files.write(Path.of(args[1]), answers);
        System.exit(0);
    }

    static List<AppConfigurationEntry> text(byte[] input) {
        Password text = new Password(new String(input, StandardCharsets.UTF_8));
        return JaasContext.loadClientContext(Map.of("sasl.jaas.config", text)).configurationEntries();
    }

    static List<AppConfigurationEntry> file(byte[] input, Path scratch) throws Exception {
        URIParameter uri = new URIParameter(Files.write(scratch, input).toUri());
        return List.of(Configuration.getInstance("JavaLoginConfig", uri).getAppConfigurationEntry("S"));
    }
}
