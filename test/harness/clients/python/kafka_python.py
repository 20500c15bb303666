"""kafka-python."""
import logging

import kafka
from kafka import admin
from kafka.coordinator.assignors.cooperative_sticky import CooperativeStickyAssignor
from kafka.coordinator.assignors.range import RangePartitionAssignor
from kafka.coordinator.assignors.roundrobin import RoundRobinPartitionAssignor
from kafka.coordinator.assignors.sticky.sticky_assignor import StickyPartitionAssignor
from kafka.net.sasl.oauth import AbstractTokenProvider

from driver import PATIENCE, POLL_WAIT, seen

ASSIGNORS = {
    "range": RangePartitionAssignor, "roundrobin": RoundRobinPartitionAssignor, "sticky": StickyPartitionAssignor,
    "cooperative-sticky": CooperativeStickyAssignor}


class Token(AbstractTokenProvider):
    def __init__(self, jwt):
        self.jwt = jwt

    def token(self):
        return self.jwt


class Warnings(logging.Handler):
    """Collects the warnings of the library."""

    def __init__(self):
        super().__init__()
        self.lines = []

    def emit(self, record):
        self.lines.append(record.getMessage())


class Library:
    version = kafka.__version__

    def __init__(self, addr):
        self.base = {"bootstrap_servers": addr}
        self.admin = kafka.KafkaAdminClient(**self.base)

    def login(self, login):
        keys = {"bootstrap_servers": "addr", "security_protocol": "protocol", "ssl_cafile": "ca",
                "ssl_certfile": "certificate", "ssl_keyfile": "certificate", "sasl_mechanism": "mechanism",
                "sasl_plain_username": "user", "sasl_plain_password": "secret", "sasl_kerberos_service_name": "service"}
        self.base = {key: login[field] for key, field in keys.items() if field in login}
        self.base["sasl_oauth_token_provider"] = Token(login.get("secret"))
        self.timeout_ms = 250

    def connect(self):
        """The library retries until its timeout and only logs the reason. Each call allows it more time."""
        self.timeout_ms *= 2
        warnings = Warnings()
        logging.root.addHandler(warnings)
        try:
            kafka.KafkaAdminClient(**self.base, bootstrap_timeout_ms=self.timeout_ms).close()
        except kafka.errors.KafkaError as e:
            raise ConnectionError("; ".join(line for line in warnings.lines if "failed" in line)) from e
        finally:
            logging.root.removeHandler(warnings)

    def create(self, topic, partitions):
        self.admin.create_topics([admin.NewTopic(topic, partitions, 1)])

    def remove(self, topic):
        self.admin.delete_topics([topic])

    def list(self):
        return self.admin.list_topics()

    def offset_for_time(self, topic, ms):
        consumer = kafka.KafkaConsumer(**self.base)
        partition = kafka.TopicPartition(topic, 0)
        found = consumer.offsets_for_times({partition: ms})[partition]
        consumer.close()
        return found.offset if found else -1

    def producer(self, r):
        return Producer(self.base, r)

    def consumer(self, r):
        return Consumer(self.base, r)

    def copy(self, r):
        producer = kafka.KafkaProducer(**self.base, transactional_id=r["transactional"])
        producer.init_transactions()
        consumer = Consumer(self.base, r | {"topics": [r["from"]], "committed": True}).c
        left = r["count"]
        while left > 0:
            records = sum(consumer.poll(1000, max_records=min(left, 4)).values(), [])
            if not records:
                continue
            producer.begin_transaction()
            for m in records:
                producer.send(r["topic"], m.value)
            offsets = {p: kafka.OffsetAndMetadata(consumer.position(p), "", -1) for p in consumer.assignment()}
            producer.send_offsets_to_transaction(offsets, consumer.group_metadata())
            producer.commit_transaction()
            left -= len(records)
        consumer.close()
        producer.close()


class Producer:
    def __init__(self, base, r):
        codec = r.get("codec", "none")
        config = {"compression_type": None if codec == "none" else codec, "acks": "all", "linger_ms": 10,
                  "enable_idempotence": bool(r.get("idempotent") or r.get("transactional"))}
        if r.get("transactional"):
            config["transactional_id"] = r["transactional"]
        self.p = kafka.KafkaProducer(**base, **config)
        if r.get("transactional"):
            self.p.init_transactions()

    def produce(self, topic, partition, values, times):
        sent = [self.p.send(topic, v, partition=partition, timestamp_ms=t) for v, t in zip(values, times)]
        for future in sent:
            future.get(PATIENCE)

    def begin(self):
        self.p.begin_transaction()

    def end(self, commit):
        if commit:
            self.p.commit_transaction()
        else:
            self.p.abort_transaction()

    def close(self):
        self.p.close(10)


class Consumer:
    def __init__(self, base, r):
        config = {"group_id": r["group"], "auto_offset_reset": "earliest", "enable_auto_commit": False,
                  "isolation_level": "read_committed" if r.get("committed") else "read_uncommitted",
                  "heartbeat_interval_ms": 300, "fetch_max_wait_ms": 100,
                  "metadata_max_age_ms": 1000}  # a member gets a new topic only after a refresh
        if r.get("assignor"):
            config["partition_assignment_strategy"] = [ASSIGNORS[r["assignor"]]]
        if r.get("instance"):
            config["group_instance_id"] = r["instance"]
        self.c = kafka.KafkaConsumer(**base, **config)
        if r.get("pattern"):
            self.c.subscribe(pattern=r["pattern"])
        else:
            self.c.subscribe(r["topics"])
            # Without the metadata, the member would join twice. If a poll times out during the second join, the
            # library never takes its assignment.
            for topic in r["topics"]:
                self.c.partitions_for_topic(topic)

    def poll(self):
        found = self.c.poll(POLL_WAIT * 1000)
        records = [seen(m.topic, m.partition, m.offset, m.value) for part in found.values() for m in part]
        return records, [f"{p.topic}-{p.partition}" for p in self.c.assignment()]

    def commit(self, topic, offset):
        if not topic:
            return self.c.commit()
        return self.c.commit({kafka.TopicPartition(topic, 0): kafka.OffsetAndMetadata(offset, "", -1)})

    def close(self):
        self.c.close(autocommit=False)
