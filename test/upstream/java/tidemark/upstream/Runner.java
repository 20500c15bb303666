package tidemark.upstream;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.kafka.common.utils.Utils;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.Launcher;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/**
 * Runs test classes for the Go test. A line of standard input names a class, followed by the tests to leave out.
 * A line of standard output is an event, with three tab-separated fields: its kind, a test and a detail.
 */
public final class Runner implements TestExecutionListener {
    /** The name under which the setup and teardown of a class are reported. */
    private static final String CLASS = "class";
    private static final Pattern CLIENT_THREAD =
        Pattern.compile("kafka-.*|consumer_.*|executor-.*|.*(StreamThread|event-handler).*");
    private static final Pattern MISSING_IN_ADAPTER =
        Pattern.compile("NoSuch(Method|Field).*|Proxy\\d+ cannot be cast.*");
    private static final PrintStream EVENTS = System.out;

    private static volatile Path classDirectory;
    private static volatile String currentTest = CLASS;

    private Runner() {}

    /** The only argument is the directory of the results. */
    public static void main(String[] args) throws IOException {
        System.setOut(System.err);
        var requests = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        System.setIn(InputStream.nullInputStream());
        CheapRsaKeys.install();
        Launcher launcher = LauncherFactory.create();
        for (String line = requests.readLine(); line != null; line = requests.readLine()) {
            List<String> words = List.of(line.split(" "));
            classDirectory = Path.of(args[0], words.get(0));
            Selection.leaveOut(words.subList(1, words.size()));
            Set<Thread> before = Thread.getAllStackTraces().keySet();
            launcher.execute(LauncherDiscoveryRequestBuilder.request()
                .selectors(DiscoverySelectors.selectClass(words.get(0))).build(), new Runner());
            Node.killAll();
            boolean leaked = Thread.getAllStackTraces().keySet().stream()
                .anyMatch(thread -> !before.contains(thread) && CLIENT_THREAD.matcher(thread.getName()).matches());
            report("finished", CLASS, leaked ? "leaked threads" : "");
        }
        Runtime.getRuntime().halt(0);
    }

    /** Reports whether the running class has this name, or the running test's name begins with it. */
    static boolean isRunning(String name) {
        return classDirectory.endsWith(name) || currentTest.startsWith(name);
    }

    /** Returns the directory for the logs of the running test. */
    static Path logDirectory() throws IOException {
        return Files.createDirectories(classDirectory.resolve(currentTest));
    }

    @Override
    public void executionStarted(TestIdentifier test) {
        currentTest = name(test);
        report("started", currentTest, "");
    }

    @Override
    public void executionSkipped(TestIdentifier test, String reason) {
        if (!reason.equals(Selection.LEFT_OUT)) {
            report("disabled", name(test), reason);
        }
    }

    @Override
    public void executionFinished(TestIdentifier test, TestExecutionResult result) {
        Thread.interrupted(); // Some tests leave the flag set.
        currentTest = name(test);
        if (result.getStatus() == TestExecutionResult.Status.FAILED) {
            reportFailure(result.getThrowable().orElseThrow());
        } else if (result.getStatus() == TestExecutionResult.Status.ABORTED) {
            report("disabled", currentTest, "an assumption of the test does not hold");
        } else if (test.isTest()) {
            report("passed", currentTest, Node.lastWasSingle() ? "single node" : "");
        }
    }

    private static String name(TestIdentifier test) {
        if (test.getSource().orElse(null) instanceof MethodSource source) {
            return Selection.name(source.getMethodName(), test.getUniqueIdObject());
        }
        return CLASS;
    }

    private static void reportFailure(Throwable failure) {
        String trace = Utils.stackTrace(failure);
        Unchecked.call(() -> Files.writeString(logDirectory().resolve("failure.txt"), trace));
        String place = Arrays.stream(failure.getStackTrace())
            .filter(frame -> frame.getClassName().matches(".*Test(\\$.*)?"))
            .map(frame -> frame.getFileName() + ":" + frame.getLineNumber() + ": ")
            .findFirst().orElse("");
        Matcher missing = MISSING_IN_ADAPTER.matcher(trace);
        if (missing.find()) {
            report("unsupported", currentTest, place + missing.group());
        } else {
            report("failed", currentTest, place + failure);
        }
    }

    private static void report(String kind, String test, String detail) {
        String oneLine = detail.substring(0, Math.min(1000, detail.length())).replaceAll("[^!-~]+", " ");
        EVENTS.println(String.join("\t", kind, test, oneLine));
    }
}
