package com.yammer.metrics.core;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.Socket;
import java.util.Map;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.server.metrics.KafkaYammerMetrics;
import tidemark.upstream.Interfaces;
import tidemark.upstream.Node;

/** Gives Tidemark's count of unclean elections the name of Kafka's meter. Only this package can extend Meter. */
public final class UncleanElections extends Meter {
    private static final String METRIC = "tidemark_controller_unclean_elections_total ";

    private UncleanElections() {
        super(Interfaces.implement(ScheduledExecutorService.class, Map.of("scheduleAtFixedRate", args -> null)),
            "elections", TimeUnit.SECONDS, Clock.defaultClock());
    }

    public static void register(Node controller) {
        if (controller.servesMetrics()) {
            var name = new MetricName("kafka.controller", "ControllerStats", "UncleanLeaderElectionsPerSec");
            KafkaYammerMetrics.defaultRegistry().getOrAdd(name, new UncleanElections());
        }
    }

    @Override
    public long count() {
        try (Socket socket = new Socket("127.0.0.1", Node.ADMIN_PORT)) {
            socket.getOutputStream().write(Utils.utf8("GET /metrics HTTP/1.0\r\nHost: localhost\r\n\r\n"));
            return Utils.utf8(socket.getInputStream().readAllBytes()).lines().filter(line -> line.startsWith(METRIC))
                .mapToLong(line -> Long.parseLong(line.substring(METRIC.length()))).findFirst().orElseThrow();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Override
    public void stop() {}
}
