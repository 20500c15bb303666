import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.TreeSet;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicReference;
import java.util.regex.Pattern;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.common.utils.AppInfoParser;

/**
 * Drives Kafka's Java client for the client matrix: carries out requests, one JSON object a line on standard input, and
 * answers each with one line on standard output. The argument is the broker.
 */
public final class Driver {
    private static final ObjectMapper JSON = new ObjectMapper();
    private static final String SECURITY = "org.apache.kafka.common.security.";
    private static final Duration POLL_WAIT = Duration.ofMillis(300);
    private static final Map<String, String> ASSIGNORS = Map.of("range", "RangeAssignor", "roundrobin",
        "RoundRobinAssignor", "sticky", "StickyAssignor", "cooperative-sticky", "CooperativeStickyAssignor");

    private final Properties connection = new Properties();
    private final Admin admin;
    private final Map<String, KafkaProducer<String, String>> producers = new HashMap<>();
    private final Map<String, KafkaConsumer<String, String>> consumers = new HashMap<>();
    private final Map<String, Background> tasks = new HashMap<>();

    private Driver(String addr) {
        connection.put("bootstrap.servers", addr);
        admin = Admin.create(settings());
    }

    private Properties settings() {
        Properties p = new Properties();
        p.putAll(connection);
        return p;
    }

    /** Sets how the next producers and consumers connect. */
    private void login(JsonNode l) {
        connection.clear();
        Map.of("addr", "bootstrap.servers", "protocol", "security.protocol", "ca", "ssl.truststore.location",
            "certificate", "ssl.keystore.location", "mechanism", "sasl.mechanism", "clientID", "client.id",
            "service", "sasl.kerberos.service.name", "tokenURL", "sasl.oauthbearer.token.endpoint.url"
        ).forEach((field, key) -> {
            if (l.has(field)) {
                connection.put(key, text(l, field));
            }
        });
        connection.put("fetch.max.wait.ms", "100"); // closing a consumer waits for its fetch
        // A broker closes the connection if a request arrives just after its session has expired. By default a client
        // of a single broker then forgets its metadata, rejoins its group, and reads uncommitted records again.
        connection.put("metadata.recovery.strategy", "none");
        connection.put("ssl.truststore.type", "PEM");
        connection.put("ssl.keystore.type", "PEM");
        if (l.has("tokenURL")) {
            connection.put("sasl.login.callback.handler.class",
                SECURITY + "oauthbearer.OAuthBearerLoginCallbackHandler");
            connection.put("sasl.oauthbearer.client.credentials.client.id", text(l, "user"));
            connection.put("sasl.oauthbearer.client.credentials.client.secret", text(l, "user") + "-secret");
        }
        if (l.has("mechanism")) {
            connection.put("sasl.jaas.config", jaas(l).formatted(text(l, "user"), text(l, "secret")));
        }
    }

    private static String jaas(JsonNode l) {
        return switch (text(l, "mechanism")) {
            case "PLAIN" -> SECURITY + "plain.PlainLoginModule required username='%s' password='%s';";
            case "OAUTHBEARER" -> SECURITY + "oauthbearer.OAuthBearerLoginModule required;";
            case "GSSAPI" ->
                "com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true principal='%s' keyTab='%s';";
            default -> SECURITY + "scram.ScramLoginModule required username='%s' password='%s'"
                + (l.has("delegated") ? " tokenauth=true;" : ";");
        };
    }

    private void connect() throws Exception {
        try (Admin once = Admin.create(settings())) {
            once.describeCluster().clusterId().get();
        }
    }

    private static String text(JsonNode r, String name) {
        return r.path(name).asText("");
    }

    private KafkaProducer<String, String> producer(JsonNode r) {
        Properties p = settings();
        p.put("compression.type", text(r, "codec").isEmpty() ? "none" : text(r, "codec"));
        p.put("enable.idempotence", r.path("idempotent").asBoolean() || !text(r, "transactional").isEmpty());
        if (!text(r, "transactional").isEmpty()) {
            p.put("transactional.id", text(r, "transactional"));
        }
        var producer = new KafkaProducer<>(p, new StringSerializer(), new StringSerializer());
        if (!text(r, "transactional").isEmpty()) {
            producer.initTransactions();
        }
        return producer;
    }

    private KafkaConsumer<String, String> consumer(JsonNode r) {
        Properties p = settings();
        p.put("group.id", text(r, "group"));
        p.put("auto.offset.reset", "earliest");
        p.put("enable.auto.commit", "false");
        p.put("isolation.level", r.path("committed").asBoolean() ? "read_committed" : "read_uncommitted");
        boolean consumerProtocol = text(r, "protocol").equals("consumer");
        if (consumerProtocol) {
            p.put("group.protocol", "consumer");
        } else {
            p.put("heartbeat.interval.ms", "300");
        }
        if (!text(r, "assignor").isEmpty()) {
            if (consumerProtocol) {
                p.put("group.remote.assignor", text(r, "assignor"));
            } else {
                p.put("partition.assignment.strategy",
                    "org.apache.kafka.clients.consumer." + ASSIGNORS.get(text(r, "assignor")));
            }
        }
        if (!text(r, "instance").isEmpty()) {
            p.put("group.instance.id", text(r, "instance"));
        }
        var consumer = new KafkaConsumer<>(p, new StringDeserializer(), new StringDeserializer());
        if (text(r, "pattern").isEmpty()) {
            List<String> topics = new ArrayList<>();
            r.path("topics").forEach(t -> topics.add(t.asText()));
            consumer.subscribe(topics);
        } else if (consumerProtocol) {
            consumer.subscribe(new SubscriptionPattern(text(r, "pattern"))); // the broker knows which topics match
        } else {
            consumer.subscribe(Pattern.compile(text(r, "pattern")));
        }
        return consumer;
    }

    private void produce(JsonNode r) throws Exception {
        var producer = producers.get(text(r, "id"));
        List<Future<?>> sent = new ArrayList<>();
        for (int i = 0; i < r.get("values").size(); i++) {
            Long time = r.has("times") ? r.get("times").get(i).asLong() : null;
            sent.add(producer.send(new ProducerRecord<>(text(r, "topic"), r.path("partition").asInt(), time, null,
                r.get("values").get(i).asText())));
        }
        producer.flush();
        for (Future<?> f : sent) {
            f.get();
        }
    }

    private void poll(JsonNode r, ObjectNode answer) {
        var consumer = consumers.get(text(r, "id"));
        ArrayNode records = answer.putArray("records");
        for (ConsumerRecord<String, String> c : consumer.poll(POLL_WAIT)) {
            records.addObject().put("topic", c.topic()).put("partition", c.partition()).put("offset", c.offset())
                .put("value", c.value());
        }
        TreeSet<String> assigned = new TreeSet<>();
        consumer.assignment().forEach(p -> assigned.add(p.toString()));
        ArrayNode all = answer.putArray("assigned");
        assigned.forEach(all::add);
    }

    private void commit(JsonNode r) {
        var consumer = consumers.get(text(r, "id"));
        if (text(r, "topic").isEmpty()) {
            consumer.commitSync();
        } else {
            consumer.commitSync(Map.of(new TopicPartition(text(r, "topic"), 0),
                new OffsetAndMetadata(r.path("offset").asLong())));
        }
    }

    private void copy(JsonNode r) throws Exception {
        ObjectNode from = ((ObjectNode) r.deepCopy()).put("committed", true);
        from.putArray("topics").add(text(r, "from"));
        try (var producer = producer(r); var consumer = consumer(from)) {
            for (int left = r.path("count").asInt(); left > 0; ) {
                for (ConsumerRecord<String, String> c : consumer.poll(POLL_WAIT)) {
                    if (left-- <= 0) {
                        return;
                    }
                    producer.beginTransaction();
                    producer.send(new ProducerRecord<>(text(r, "topic"), c.value()));
                    producer.sendOffsetsToTransaction(Map.of(new TopicPartition(c.topic(), c.partition()),
                        new OffsetAndMetadata(c.offset() + 1)), consumer.groupMetadata());
                    producer.commitTransaction();
                }
            }
        }
    }

    private void close(String id) {
        if (producers.containsKey(id)) {
            producers.remove(id).close();
        } else {
            consumers.remove(id).close();
        }
    }

    private void act(JsonNode r, ObjectNode answer) throws Exception {
        String id = text(r, "id");
        String topic = text(r, "topic");
        switch (text(r, "do")) {
            case "version" -> answer.put("version", AppInfoParser.getVersion());
            case "login" -> login(r.get("login"));
            case "connect" -> connect();
            case "create" -> admin.createTopics(
                List.of(new NewTopic(topic, r.path("partitions").asInt(), (short) 1))).all().get();
            case "delete" -> admin.deleteTopics(List.of(topic)).all().get();
            case "list" -> {
                ArrayNode topics = answer.putArray("topics");
                admin.listTopics().names().get().forEach(topics::add);
            }
            case "time" -> {
                var partition = new TopicPartition(topic, 0);
                var found = admin.listOffsets(Map.of(partition, OffsetSpec.forTimestamp(r.path("time").asLong())));
                answer.put("offset", found.partitionResult(partition).get().offset());
            }
            case "producer" -> producers.put(id, producer(r));
            case "consumer" -> consumers.put(id, consumer(r));
            case "copy" -> copy(r);
            case "produce" -> produce(r);
            case "begin" -> producers.get(id).beginTransaction();
            case "end" -> {
                if (r.path("commit").asBoolean()) {
                    producers.get(id).commitTransaction();
                } else {
                    producers.get(id).abortTransaction();
                }
            }
            case "poll" -> poll(r, answer);
            case "commit" -> commit(r);
            case "stream" -> tasks.put(id, new Stream(settings(), r).start());
            case "transformer" -> tasks.put(id, new Transformer(settings(), r).start());
            case "report" -> tasks.get(id).report(answer);
            case "finish" -> tasks.get(id).finish();
            case "close" -> close(id);
            default -> throw new IllegalArgumentException("no such request");
        }
    }

    /** Runs one producer after another on its own thread, and collects events for the next report. */
    private abstract static class Background {
        volatile boolean finished;
        private ObjectNode unreported = JSON.createObjectNode();
        private final FutureTask<Void> task = new FutureTask<>(() -> {
            while (!finished) {
                runProducer();
            }
            return null;
        });

        /** Returns when the task is finished or the producer has failed. */
        abstract void runProducer() throws InterruptedException;

        Background start() {
            new Thread(task).start();
            return this;
        }

        synchronized void add(String list, ObjectNode event) {
            event.putIfAbsent("time", event.numberNode(System.currentTimeMillis()));
            unreported.withArray(list).add(event);
        }

        synchronized void report(ObjectNode answer) {
            answer.setAll(unreported);
            unreported = JSON.createObjectNode();
        }

        void finish() throws Exception {
            finished = true;
            task.get();
        }
    }

    /** Produces numbered records in the background; see stream.go. */
    private static final class Stream extends Background {
        private final Properties p;
        private final JsonNode r;
        private int number;

        Stream(Properties p, JsonNode r) {
            this.p = p;
            this.r = r;
            p.put("enable.idempotence", r.path("idempotent").asBoolean());
            p.put("acks", r.path("idempotent").asBoolean() ? "all" : "1");
            p.put("delivery.timeout.ms", Integer.MAX_VALUE);
            p.put("max.block.ms", Integer.MAX_VALUE);
        }

        @Override
        void runProducer() throws InterruptedException {
            var producer = new KafkaProducer<>(p, new StringSerializer(), new StringSerializer());
            var error = new AtomicReference<Exception>();
            var permits = new HashMap<Integer, Semaphore>();
            try {
                while (!finished && error.get() == null) {
                    for (int partition = 0; partition < r.get("partitions").asInt(); partition++) {
                        Semaphore room = permits.computeIfAbsent(partition, k -> new Semaphore(r.get("count").asInt()));
                        if (!room.tryAcquire()) {
                            continue;
                        }
                        ObjectNode ack = JSON.createObjectNode().put("number", ++number).put("partition", partition)
                            .put("sent", System.currentTimeMillis());
                        producer.send(new ProducerRecord<>(text(r, "topic"), partition, null, "" + number), (m, e) -> {
                            room.release();
                            if (e == null) {
                                add("acks", ack);
                            } else {
                                error.compareAndSet(null, e);
                            }
                        });
                    }
                    Thread.sleep(r.get("interval").asLong());
                }
                if (error.get() == null) {
                    producer.flush();
                }
            } catch (KafkaException e) {
                error.compareAndSet(null, e);
            }
            if (error.get() != null) {
                add("failures", JSON.createObjectNode().put("error", error.get().toString()));
            }
            producer.close(Duration.ZERO);
        }
    }

    /** An exactly-once application; see transformer.go. */
    private static final class Transformer extends Background {
        private final String id;
        private final String output;
        private final Properties producerConfig = new Properties();
        private final KafkaConsumer<String, String> consumer;
        private long sendingOffsetsSince; // Unix milliseconds, or 0 outside that call

        Transformer(Properties p, JsonNode r) {
            id = text(r, "id");
            output = text(r, "topic");
            producerConfig.putAll(p);
            producerConfig.put("transactional.id", id);
            p.put("group.id", id);
            p.put("auto.offset.reset", "earliest");
            p.put("enable.auto.commit", "false");
            p.put("isolation.level", "read_committed");
            consumer = new KafkaConsumer<>(p, new StringDeserializer(), new StringDeserializer());
            consumer.subscribe(List.of(text(r, "from")));
        }

        @Override
        void runProducer() {
            var producer = new KafkaProducer<>(producerConfig, new StringSerializer(), new StringSerializer());
            try {
                producer.initTransactions(); // ends the transaction of the previous producer
                rewind();
                while (!finished) {
                    var records = consumer.poll(POLL_WAIT);
                    if (!records.isEmpty()) {
                        transact(producer, records);
                    }
                }
            } catch (KafkaException | IllegalStateException e) {
                ObjectNode failure = JSON.createObjectNode().put("error", e + ", caused by " + e.getCause());
                if (e instanceof TimeoutException && sendingOffsetsSince != 0) {
                    failure.put("hung", true).put("time", sendingOffsetsSince);
                }
                add("failures", failure);
            }
            sendingOffsetsSince = 0;
            producer.close(Duration.ZERO);
        }

        private void transact(KafkaProducer<String, String> producer, ConsumerRecords<String, String> records) {
            try {
                producer.beginTransaction();
                for (ConsumerRecord<String, String> c : records) {
                    producer.send(new ProducerRecord<>(output, c.partition(), null, id + " " + c.value()));
                }
                sendingOffsetsSince = System.currentTimeMillis();
                producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
                sendingOffsetsSince = 0;
                producer.commitTransaction();
            } catch (TimeoutException e) {
                throw e; // the producer allows no abort while the outcome is unknown
            } catch (KafkaException e) {
                sendingOffsetsSince = 0;
                producer.abortTransaction(); // throws if the error is fatal
                rewind();
            }
        }

        private void rewind() {
            consumer.committed(consumer.assignment()).forEach(
                (partition, committed) -> consumer.seek(partition, committed == null ? 0 : committed.offset()));
        }
    }

    public static void main(String[] args) throws Exception {
        Driver driver = new Driver(args[0]);
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in));
        for (String line = lines.readLine(); line != null; line = lines.readLine()) {
            ObjectNode answer = JSON.createObjectNode();
            try {
                driver.act(JSON.readTree(line), answer);
            } catch (Exception e) {
                e.printStackTrace();
                answer.removeAll().put("error", e.toString());
            }
            System.out.println(JSON.writeValueAsString(answer));
        }
        Runtime.getRuntime().halt(0);
    }
}
