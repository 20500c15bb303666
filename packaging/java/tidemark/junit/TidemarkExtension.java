package tidemark.junit;

import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolver;

/**
 * Resolves parameters of the type {@link TidemarkBroker}, and prints the broker's log after a failed test. Each test
 * gets its own broker. If a {@code @BeforeAll} method or the constructor takes one, the tests of the class share it.
 */
public final class TidemarkExtension implements ParameterResolver, AfterEachCallback {
    private static final ExtensionContext.Namespace NAMESPACE = ExtensionContext.Namespace.create(Running.class);

    private final TidemarkBroker.Builder builder;

    /** Uses the default options, for {@code @ExtendWith}. */
    public TidemarkExtension() {
        this(TidemarkBroker.builder());
    }

    /** Uses the builder's options, for {@code @RegisterExtension}. */
    public TidemarkExtension(TidemarkBroker.Builder builder) {
        this.builder = builder;
    }

    @Override
    public boolean supportsParameter(ParameterContext parameter, ExtensionContext context) {
        return parameter.getParameter().getType() == TidemarkBroker.class;
    }

    @Override
    public TidemarkBroker resolveParameter(ParameterContext parameter, ExtensionContext context) {
        Running running = context.getStore(NAMESPACE).getOrComputeIfAbsent(this, key -> new Running(builder.start()),
            Running.class);
        return running.broker();
    }

    @Override
    public void afterEach(ExtensionContext context) {
        if (context.getExecutionException().isPresent()
            && context.getStore(NAMESPACE).get(this) instanceof Running running) {
            System.err.print("Broker log of " + context.getDisplayName() + ":\n" + running.broker().log());
        }
    }

    // JUnit closes an AutoCloseable in a store only since version 5.13.
    private record Running(TidemarkBroker broker) implements AutoCloseable, ExtensionContext.Store.CloseableResource {
        @Override
        public void close() {
            broker.close();
        }
    }
}
