import java.net.InetAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.metrics.internals.PluginMetricsImpl;
import org.apache.kafka.common.resource.*;
import org.apache.kafka.common.security.auth.*;
import org.apache.kafka.metadata.authorizer.*;
import org.apache.kafka.server.authorizer.*;

/** Reads sets of ACLs with questions, and prints StandardAuthorizer's answers: a line of + and - for each set. */
public class Decisions {
    record Caller(KafkaPrincipal principal, InetAddress clientAddress, String listenerName,
                  SecurityProtocol securityProtocol, int requestType, int requestVersion, String clientId,
                  int correlationId) implements AuthorizableRequestContext {}

    public static void main(String[] args) throws Exception {
        var out = new StringBuilder();
        var in = Files.newBufferedReader(Path.of(args[0]));
        StandardAuthorizer authorizer = null;
        for (String line; (line = in.readLine()) != null; ) {
            String[] f = line.split("\t", -1);
            switch (f[0]) {
                case "set" -> authorizer = start(f[1], f[2]);
                case "acl" -> authorizer.addAcl(Uuid.randomUuid(), new StandardAcl(ResourceType.valueOf(f[1]), f[2],
                    PatternType.valueOf(f[3]), f[4], f[5], AclOperation.valueOf(f[6]),
                    AclPermissionType.valueOf(f[7])));
                case "end" -> out.append('\n');
                default -> out.append(ask(authorizer, f) == AuthorizationResult.ALLOWED ? '+' : '-');
            }
        }
        System.out.print(out);
    }

    static StandardAuthorizer start(String superUsers, String allowIfNoAcl) {
        var authorizer = new StandardAuthorizer();
        authorizer.withPluginMetrics(new PluginMetricsImpl(new Metrics(), new LinkedHashMap<>()));
        authorizer.configure(Map.of("node.id", "1", "super.users", superUsers,
            "allow.everyone.if.no.acl.found", allowIfNoAcl));
        authorizer.completeInitialLoad();
        return authorizer;
    }

    static AuthorizationResult ask(StandardAuthorizer authorizer, String[] f) throws Exception {
        var caller = new Caller(new KafkaPrincipal(f[1], f[2]), InetAddress.getByName(f[3]), "L",
            SecurityProtocol.PLAINTEXT, 0, 0, "", 0);
        var operation = AclOperation.valueOf(f[4]);
        var type = ResourceType.valueOf(f[5]);
        if (f[0].equals("any")) {
            return authorizer.authorizeByResourceType(caller, operation, type);
        }
        var resource = new ResourcePattern(type, f[6], PatternType.LITERAL);
        return authorizer.authorize(caller, List.of(new Action(operation, resource, 1, false, false))).get(0);
    }
}
