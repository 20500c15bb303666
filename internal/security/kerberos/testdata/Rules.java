import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.apache.kafka.common.security.kerberos.KerberosName;
import org.apache.kafka.common.security.kerberos.KerberosShortNamer;

/** Answers each line "RULES tab PRINCIPAL" of the first file with a line in the second. */
public class Rules {
    public static void main(String[] args) throws Exception {
        Files.write(Path.of(args[1]), Files.lines(Path.of(args[0])).map(line -> shorten(line.split("\t"))).toList());
    }

    static String shorten(String[] question) {
        KerberosShortNamer rules = null;
        try {
            rules = KerberosShortNamer.fromUnparsedRules("R", List.of(question[0].split(",")));
            return "User:" + rules.shortName(KerberosName.parse(question[1]));
        } catch (Exception e) {
            return rules == null ? e.getMessage() : "refused";
        }
    }
}
