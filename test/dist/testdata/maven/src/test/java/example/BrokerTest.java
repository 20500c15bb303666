package example;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import tidemark.junit.BrokerException;
import tidemark.junit.TidemarkBroker;
import tidemark.junit.TidemarkExtension;

class BrokerTest {
    @RegisterExtension
    static final TidemarkExtension KAFKA = new TidemarkExtension(TidemarkBroker.builder().config("num.partitions", 3));

    private static TidemarkBroker ofTest;
    private static TidemarkBroker ofClass;

    private static int createOrders(TidemarkBroker broker) throws Exception {
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", broker.bootstrapServers()))) {
            var orders = new NewTopic("orders", Optional.empty(), Optional.empty());
            return admin.createTopics(List.of(orders)).numPartitions("orders").get();
        }
    }

    @RepeatedTest(2)
    void eachTestHasItsOwnBroker(TidemarkBroker broker) throws Exception {
        ofTest = broker;
        assertThat(createOrders(broker)).isEqualTo(3);
    }

    @Nested
    class Shared {
        @BeforeAll
        static void share(TidemarkBroker broker) {
            ofClass = broker;
        }

        @RepeatedTest(2)
        void hasTheBrokerOfTheClass(TidemarkBroker broker) {
            assertThat(broker).isSameAs(ofClass);
            assertThat(broker.log()).contains("msg=ready").doesNotContain("msg=stopped");
        }
    }

    @AfterAll
    static void theExtensionHasStoppedItsBrokers() {
        for (TidemarkBroker broker : List.of(ofTest, ofClass)) {
            assertThat(broker.log()).contains("msg=stopped");
            assertThat(broker.directory()).doesNotExist();
        }
    }

    @Test
    void aGivenDirectorySurvivesARestart(@TempDir Path directory) throws Exception {
        var builder = TidemarkBroker.builder().directory(directory);
        try (var first = builder.start()) {
            createOrders(first);
            builder.port(first.port());
        }
        try (var second = builder.start()) {
            assertThatThrownBy(() -> createOrders(second)).hasMessageContaining("already exists");
        }
    }

    @Test
    void closeReportsACrash(TidemarkBroker broker) {
        ProcessHandle.current().children()
            .filter(child -> child.info().commandLine().orElse("").contains(broker.directory().toString()))
            .forEach(ProcessHandle::destroyForcibly);
        assertThatThrownBy(broker::close).hasMessageContaining("exit status 137");
        assertThat(broker.directory()).doesNotExist();
    }

    @Test
    void aFailedStartNamesItsCause() throws Exception {
        assertThatThrownBy(TidemarkBroker.builder().config("num.partitions", "many")::start)
            .isInstanceOf(BrokerException.class).hasMessageContaining("Invalid value many");
        assertThatThrownBy(() -> TidemarkBroker.builder().config("log.dirs", "a")).hasMessageContaining("directory()");
        assertThatThrownBy(TidemarkBroker.builder().directory(Path.of("a,b"))::start).hasMessageContaining("comma");
        try (var silent = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            assertThatThrownBy(Owner.waitingFor(silent).timeout(Duration.ofMillis(100))::start)
                .hasMessageContaining("timeout of 100 ms");
        }
    }
}
