"""librdkafka, through confluent-kafka."""
import collections
import contextlib
import functools
import threading
from concurrent import futures
from time import time_ns
from typing import Any

import confluent_kafka as ck
from confluent_kafka import admin

from driver import PATIENCE, POLL_WAIT, seen
from librdkafka_transformer import Transformer


class Library:
    version = f"{ck.__version__}, librdkafka {ck.libversion()[0]}"

    def __init__(self, addr):
        self.base = {"bootstrap.servers": addr}
        self.admin = admin.AdminClient(self.base)

    def login(self, login):
        keys = {"bootstrap.servers": "addr", "security.protocol": "protocol", "client.id": "clientID",
                "ssl.ca.location": "ca", "ssl.certificate.location": "certificate", "ssl.key.location": "certificate",
                "sasl.mechanism": "mechanism", "sasl.username": "user", "sasl.password": "secret"}
        self.base = {key: login[field] for key, field in keys.items() if field in login}
        self.base["broker.address.family"] = "v4"
        if "tokenURL" in login:
            self.base |= {"sasl.oauthbearer.method": "oidc", "sasl.oauthbearer.token.endpoint.url": login["tokenURL"],
                          "sasl.oauthbearer.client.id": login["user"],
                          "sasl.oauthbearer.client.secret": login["user"] + "-secret"}
        if "service" in login:  # the ticket is in KRB5CCNAME, so kinit is turned off
            self.base |= {"sasl.kerberos.service.name": login["service"], "sasl.kerberos.principal": login["user"],
                          "sasl.kerberos.min.time.before.relogin": 0}

    def connect(self):
        errors = []
        producer = ck.Producer(self.base | {"error_cb": errors.append})
        while not errors:
            with contextlib.suppress(ck.KafkaException):  # a timeout; the reason goes to the callback
                producer.list_topics(timeout=POLL_WAIT)
                return
            producer.poll(0)
        raise ConnectionError("; ".join(e.str() for e in errors))

    def create(self, topic, partitions):
        self.admin.create_topics([admin.NewTopic(topic, partitions, 1)])[topic].result(PATIENCE)

    def remove(self, topic):
        self.admin.delete_topics([topic])[topic].result(PATIENCE)

    def list(self):
        return self.admin.list_topics(timeout=PATIENCE).topics

    def offset_for_time(self, topic, ms):
        partition = ck.TopicPartition(topic, 0)
        spec = admin.OffsetSpec.for_timestamp(ms)
        return self.admin.list_offsets({partition: spec})[partition].result(PATIENCE).offset

    def producer(self, r):
        return Producer(self.base, r)

    def consumer(self, r):
        return Consumer(self.base, r)

    def stream(self, r):
        return Stream(self.base, r)

    def transformer(self, r: dict[str, Any]) -> Transformer:
        return Transformer(self.base, r)

    def copy(self, r):
        producer = ck.Producer(self.base | {"transactional.id": r["transactional"]})
        producer.init_transactions(PATIENCE)
        consumer = Consumer(self.base, r | {"topics": [r["from"]], "committed": True}).c
        left = r["count"]
        while left > 0:
            records = consumer.consume(min(left, 4), PATIENCE)
            producer.begin_transaction()
            for m in records:
                producer.produce(r["topic"], m.value())
            producer.send_offsets_to_transaction(
                consumer.position(consumer.assignment()), consumer.consumer_group_metadata(), PATIENCE)
            producer.commit_transaction(PATIENCE)
            left -= len(records)
        consumer.close()


class Producer:
    def __init__(self, base, r):
        config = base | {"compression.type": r.get("codec") or "none", "linger.ms": 10}
        if r.get("idempotent"):
            config["enable.idempotence"] = True
        if r.get("transactional"):
            config["transactional.id"] = r["transactional"]
        self.p = ck.Producer(config)
        if r.get("transactional"):
            self.p.init_transactions(PATIENCE)

    def produce(self, topic, partition, values, times):
        errors = []
        for value, time in zip(values, times):
            more = {} if time is None else {"timestamp": time}
            self.p.produce(topic, value, partition=partition, **more,
                           on_delivery=lambda e, _: errors.append(e) if e else None)
        if self.p.flush(PATIENCE):
            raise TimeoutError("not all records are delivered")
        if errors:
            raise ck.KafkaException(errors[0])

    def begin(self):
        self.p.begin_transaction()

    def end(self, commit):
        if commit:
            self.p.commit_transaction(PATIENCE)
        else:
            self.p.abort_transaction(PATIENCE)

    def close(self):
        self.p.flush(PATIENCE)


def now_ms():
    return time_ns() // 1_000_000


class Stream:
    """Produces numbered records in the background; see stream.go."""

    def __init__(self, base, r):
        self.config = base | {"delivery.timeout.ms": 0, "queue.buffering.max.messages": 0}
        self.config |= {"enable.idempotence": True} if r.get("idempotent") else {"acks": 1}
        self.topic, self.partitions, self.interval = r["topic"], r["partitions"], r["interval"] / 1000
        self.acks, self.failures = collections.deque(), collections.deque()
        self.number, self.error, self.max_pending = 0, None, r["count"]
        self.finished = threading.Event()
        self.task = futures.ThreadPoolExecutor(1).submit(self.run)

    def run(self):
        while not self.finished.is_set():
            self.error = None
            try:
                self.send(ck.Producer(self.config))
            except (ck.KafkaException, SystemError) as e:  # the binding may wrap a fatal error in a SystemError
                self.error = e.__cause__ or e
            if self.error:
                self.failures.append({"time": now_ms(), "error": str(self.error)})

    def send(self, producer):
        pending = collections.Counter()
        while not self.error and not self.finished.wait(self.interval):
            for partition in range(self.partitions):
                if pending[partition] >= self.max_pending:
                    continue
                pending[partition] += 1
                self.number += 1
                ack = {"number": self.number, "partition": partition, "sent": now_ms()}
                producer.produce(self.topic, str(self.number), partition=partition,
                                 on_delivery=functools.partial(self.delivered, pending, ack))
            producer.poll(0)
        while not self.error and len(producer):
            producer.poll(self.interval)

    def delivered(self, pending, ack, error, _):
        pending[ack["partition"]] -= 1
        if error:
            self.error = self.error or error
        else:
            self.acks.append(ack | {"time": now_ms()})

    def report(self):
        queues = {"acks": self.acks, "failures": self.failures}
        return {name: [queue.popleft() for _ in range(len(queue))] for name, queue in queues.items()}

    def finish(self):
        self.finished.set()
        self.task.result()


class Consumer:
    def __init__(self, base, r):
        config = base | {
            "group.id": r["group"], "auto.offset.reset": "earliest", "enable.auto.commit": False,
            "isolation.level": "read_committed" if r.get("committed") else "read_uncommitted",
            "fetch.wait.max.ms": 100}
        if r.get("protocol") == "consumer":
            config["group.protocol"] = "consumer"
            if r.get("assignor"):
                config["group.remote.assignor"] = r["assignor"]
        else:
            config["heartbeat.interval.ms"] = 300
            if r.get("assignor"):
                config["partition.assignment.strategy"] = r["assignor"]
        if r.get("instance"):
            config["group.instance.id"] = r["instance"]
        self.c = ck.Consumer(config)
        self.c.subscribe([r["pattern"]] if r.get("pattern") else r["topics"])

    def poll(self):
        records = []
        for m in self.c.consume(100, POLL_WAIT):
            if not m.error():
                records.append(seen(m.topic(), m.partition(), m.offset(), m.value()))
            elif not m.error().retriable():
                raise ck.KafkaException(m.error())
        return records, [f"{p.topic}-{p.partition}" for p in self.c.assignment()]

    def commit(self, topic, offset):
        offsets = [ck.TopicPartition(topic, 0, offset)] if topic else self.c.position(self.c.assignment())
        for p in self.c.commit(offsets=offsets, asynchronous=False):
            if p.error:
                raise ck.KafkaException(p.error)

    def close(self):
        self.c.close()
