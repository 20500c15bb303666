package tidemark.junit;

/** A broker did not start, or did not stop cleanly. The message ends with its last log lines, if it has any. */
public final class BrokerException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    BrokerException(String message, Throwable cause) {
        super(message, cause);
    }
}
