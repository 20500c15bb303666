package tidemark.upstream;

import java.lang.reflect.Proxy;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.internals.Plugin;
import org.apache.kafka.common.message.CreateAclsRequestData;
import org.apache.kafka.common.message.CreateAclsResponseData;
import org.apache.kafka.common.message.DeleteAclsRequestData;
import org.apache.kafka.common.message.DeleteAclsResponseData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.CreateAclsRequest;
import org.apache.kafka.common.requests.DeleteAclsRequest;
import org.apache.kafka.common.requests.DeleteAclsResponse;
import org.apache.kafka.controller.Controller;
import org.apache.kafka.controller.ResultOrError;
import org.apache.kafka.metadata.authorizer.StandardAcl;
import org.apache.kafka.raft.KafkaRaftClient;
import org.apache.kafka.server.authorizer.AclCreateResult;
import org.apache.kafka.server.authorizer.AclDeleteResult;
import org.apache.kafka.server.authorizer.Authorizer;
import scala.Option;

/** Partial implementations of the broker's interfaces. A missing method throws NoSuchMethodError, as in a class. */
public final class Interfaces {
    private Interfaces() {}

    /** Implements the methods with the given names. Each function receives the arguments of the call. */
    public static <T> T implement(Class<T> type, Map<String, Function<Object[], Object>> methods) {
        return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, (self, method, args) -> {
            if (method.getDeclaringClass() == Object.class) {
                return method.invoke(methods, args);
            }
            if (!methods.containsKey(method.getName())) {
                throw new NoSuchMethodError(type.getSimpleName() + "." + method.getName());
            }
            return methods.get(method.getName()).apply(args);
        }));
    }

    public static Option<Plugin<Authorizer>> authorizer(Node node) {
        if (Objects.toString(node.config().props().get("authorizer.class.name"), "").isEmpty()) {
            return Option.empty();
        }
        Authorizer authorizer = implement(Authorizer.class, Map.of(
            "acls", args -> node.metadata().image().acls().acls().values().stream()
                .map(StandardAcl::toBinding).filter(((AclBindingFilter) args[0])::matches).toList(),
            "createAcls", args -> createAcls(node, elements(args[1], AclBinding.class)),
            "deleteAcls", args -> deleteAcls(node, elements(args[1], AclBindingFilter.class))));
        return Option.apply(Plugin.wrapInstance(authorizer, null, ""));
    }

    private static List<?> createAcls(Node node, Stream<AclBinding> acls) {
        var request = new CreateAclsRequestData().setCreations(acls.map(CreateAclsRequest::aclCreation).toList());
        return ((CreateAclsResponseData) node.send(request, 3)).results().stream().map(result -> {
            Errors.forCode(result.errorCode()).maybeThrow();
            return CompletableFuture.completedFuture(AclCreateResult.SUCCESS);
        }).toList();
    }

    private static List<?> deleteAcls(Node node, Stream<AclBindingFilter> filters) {
        var request = new DeleteAclsRequestData().setFilters(filters.map(DeleteAclsRequest::deleteAclsFilter).toList());
        return ((DeleteAclsResponseData) node.send(request, 3)).filterResults().stream().map(result -> {
            Errors.forCode(result.errorCode()).maybeThrow();
            return CompletableFuture.completedFuture(new AclDeleteResult(result.matchingAcls().stream()
                .map(DeleteAclsResponse::aclBinding).map(AclDeleteResult.AclBindingDeleteResult::new).toList()));
        }).toList();
    }

    public static Controller controller(Node node) {
        MetadataView view = node.metadata();
        return implement(Controller.class, Map.of(
            "isActive", args -> node.isRunning() && new KafkaRaftClient<>(node).leaderAndEpoch().isLeader(node.id()),
            "findAllTopicIds", args -> CompletableFuture.completedFuture(new HashMap<>(view.cache().topicNamesToIds())),
            "findTopicIds", args -> CompletableFuture.completedFuture(elements(args[1], String.class)
                .collect(Collectors.toMap(name -> name, name -> ResultOrError.of(view.cache().getTopicId(name))))),
            "waitForReadyBrokers", args -> awaitBrokers(view, (int) args[0])));
    }

    private static CompletableFuture<Void> awaitBrokers(MetadataView view, int count) {
        while (view.image().cluster().brokers().values().stream().filter(broker -> !broker.fenced()).count() < count) {
            Unchecked.sleep(20);
        }
        return CompletableFuture.completedFuture(null);
    }

    private static <T> Stream<T> elements(Object collection, Class<T> type) {
        return ((Collection<?>) collection).stream().map(type::cast);
    }
}
