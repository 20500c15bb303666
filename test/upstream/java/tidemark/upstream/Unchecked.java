package tidemark.upstream;

import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;

/** Wraps checked exceptions, which the methods that the adapter replaces do not declare. */
final class Unchecked {
    private Unchecked() {}

    static <T> T call(Callable<T> action) {
        try {
            return action.call();
        } catch (RuntimeException e) {
            throw e;
        } catch (Exception e) {
            throw new IllegalStateException(e);
        }
    }

    static void sleep(long millis) {
        call(() -> {
            TimeUnit.MILLISECONDS.sleep(millis);
            return null;
        });
    }
}
