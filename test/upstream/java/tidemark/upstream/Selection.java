package tidemark.upstream;

import java.lang.reflect.Field;
import java.util.List;
import org.apache.kafka.common.test.api.ClusterConfig;
import org.apache.kafka.common.test.junit.ClusterTestExtensions;
import org.junit.jupiter.api.extension.ConditionEvaluationResult;
import org.junit.jupiter.api.extension.ExecutionCondition;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.platform.engine.UniqueId;

/**
 * Decides which tests of a class run. A test that allows both combined and separate controllers runs once: on a
 * single node if it needs only one broker and one controller, and otherwise with separate controllers.
 */
public final class Selection implements ExecutionCondition {
    static final String LEFT_OUT = "left out";

    private static volatile List<String> leftOut = List.of();

    static void leaveOut(List<String> tests) {
        leftOut = tests;
    }

    /** Returns METHOD, or METHOD.N for the Nth invocation of a parameterized test. */
    static String name(String method, UniqueId id) {
        return invocation(id) == 0 ? method : method + "." + invocation(id);
    }

    private static int invocation(UniqueId id) {
        String last = id.getLastSegment().getValue();
        return last.startsWith("#") ? Integer.parseInt(last.substring(1)) : 0;
    }

    @Override
    public ConditionEvaluationResult evaluateExecutionCondition(ExtensionContext context) {
        UniqueId id = UniqueId.parse(context.getUniqueId());
        if (context.getDisplayName().contains("Type=Raft-") && !hasChosenType(context, invocation(id))) {
            return ConditionEvaluationResult.disabled("the test runs with its other cluster type");
        }
        if (context.getTestMethod().filter(method -> leftOut.contains(name(method.getName(), id))).isPresent()) {
            return ConditionEvaluationResult.disabled(LEFT_OUT);
        }
        return ConditionEvaluationResult.enabled("selected");
    }

    private static boolean hasChosenType(ExtensionContext context, int invocation) {
        Object cluster = new ClusterTestExtensions()
            .provideTestTemplateInvocationContexts(context.getParent().orElseThrow()).toList().get(invocation - 1);
        ClusterConfig config = Unchecked.call(() -> {
            Field field = cluster.getClass().getDeclaredField("clusterConfig");
            field.setAccessible(true);
            return (ClusterConfig) field.get(cluster);
        });
        boolean single = config.numBrokers() == 1 && config.numControllers() == 1;
        return config.clusterTypes().size() == 1 || single == context.getDisplayName().contains("Type=Raft-Combined");
    }
}
