package tidemark.junit;

import java.io.ByteArrayOutputStream;
import java.io.File;
import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.Stream;

/** A broker's process, which stops when this JVM closes its standard input or exits. */
final class BrokerProcess {
    private static final String READY = "tidemark is ready on ";
    private static final int LINES_IN_ERROR = 20;

    private final Path directory;
    private final boolean temporary;
    private final Process process;
    private final InputStream logFile;
    private final ByteArrayOutputStream log = new ByteArrayOutputStream();
    private boolean stopped;

    BrokerProcess(Path directory, boolean temporary, List<String> options) throws IOException {
        this.directory = directory;
        this.temporary = temporary;
        // The slash keeps a space at the end of the name from being trimmed.
        List<String> command = new ArrayList<>(List.of(Binary.path().toString(), "serve", "--stop-on-stdin",
            "--test-defaults", "--temporary=" + temporary, "--data=" + directory + "/"));
        command.addAll(options);
        ProcessBuilder builder = new ProcessBuilder(command);
        builder.environment().keySet().removeIf(name -> name.startsWith("KAFKA_") || name.startsWith("TIDEMARK_"));
        // Unlike a pipe, a file never fills up.
        File file = Files.createTempFile("tidemark-", ".log").toFile();
        logFile = new FileInputStream(file);
        try {
            process = builder.redirectError(file).start();
        } catch (IOException e) {
            logFile.close();
            throw e;
        } finally {
            Files.delete(file.toPath());
        }
    }

    /** Returns the address of the first listener, or stops the broker and throws. */
    String awaitReady(Duration timeout) {
        FutureTask<String> firstLine = new FutureTask<>(process.inputReader()::readLine);
        new Thread(firstLine, "tidemark-startup").start();
        try {
            String line = firstLine.get(TimeUnit.NANOSECONDS.convert(timeout), TimeUnit.NANOSECONDS);
            if (line == null || !line.startsWith(READY)) {
                throw failure("did not start (exit status " + stop() + ")", null);
            }
            return line.substring(READY.length()).split(",")[0];
        } catch (TimeoutException e) {
            stop();
            throw failure("was not ready within the timeout of " + timeout.toMillis() + " ms", e);
        } catch (InterruptedException | ExecutionException e) {
            stop();
            if (e instanceof InterruptedException) {
                Thread.currentThread().interrupt();
            }
            throw failure("did not start", e);
        }
    }

    synchronized String log() {
        try {
            if (!stopped) {
                logFile.transferTo(log);
            }
            return log.toString(StandardCharsets.UTF_8);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Stops the broker, waits, and returns its exit status. Further calls return 0. */
    synchronized int stop() {
        if (stopped) {
            return 0;
        }
        stopped = true;
        try (logFile) {
            process.getOutputStream().close();
            int status = process.onExit().join().exitValue();
            logFile.transferTo(log);
            if (temporary && status > 1 && Files.exists(directory)) { // a crash leaves the directory behind
                try (Stream<Path> files = Files.walk(directory)) {
                    files.sorted(Comparator.reverseOrder()).map(Path::toFile).forEach(File::delete);
                }
            }
            return status;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    BrokerException failure(String what, Throwable cause) {
        List<String> lines = log().lines().toList();
        List<String> last = lines.subList(Math.max(0, lines.size() - LINES_IN_ERROR), lines.size());
        return new BrokerException("the broker " + what + ":\n" + String.join("\n", last), cause);
    }
}
