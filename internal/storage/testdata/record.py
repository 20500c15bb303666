"""Records the batches of TestCostPerBatch with librdkafka and the Java client.

Usage: record.py ADDRESS LOG_DIR, with an empty broker and Kafka's bin directory in PATH.
"""

import gzip
import pathlib
import random
import subprocess
import sys

from confluent_kafka import Producer

address, log_dir = sys.argv[1:]
random.seed(1)


def record(topic, batches, records, value_bytes, config):
    transactional = "transactional.id" in config
    producer = Producer({"bootstrap.servers": address, "enable.idempotence": True, "linger.ms": 1000, **config})
    producer.list_topics(topic)
    if transactional:
        producer.init_transactions()
    for _ in range(batches):
        if transactional:
            producer.begin_transaction()
        for _ in range(records):
            producer.produce(topic, b"v" * value_bytes, str(random.randrange(batches * records)), partition=0)
        producer.flush()
        if transactional:
            producer.commit_transaction()
    save(topic)


def record_java(topic, batches, records, value_bytes, codec):
    command = ["kafka-console-producer.sh", "--bootstrap-server", address, "--topic", topic]
    command += ["--compression-codec", codec, "--reader-property", "parse.key=true"]
    command += ["--command-property", "batch.size=2000000", "--command-property", "linger.ms=60000"]
    for _ in range(batches):
        lines = (f"{random.randrange(batches * records)}\t{'v' * value_bytes}\n" for _ in range(records))
        subprocess.run(command, input="".join(lines), text=True, check=True)
    save(topic)


def save(topic):
    log = pathlib.Path(log_dir, f"{topic}-0", f"{0:020}.log").read_bytes()
    pathlib.Path(__file__).with_name(f"{topic}.log.gz").write_bytes(gzip.compress(log, mtime=0))


record("tiny", 4000, 1, 100, {})
record("tiny-lz4", 2000, 2, 100, {"compression.type": "lz4"})
record("transactions", 1000, 1, 100, {"transactional.id": "t"})
record("full", 100, 16, 1000, {})
record("large", 8, 90, 10000, {})
record_java("java-zstd", 4, 1400, 1000, "zstd")
