"""producer.py SERVERS TOPIC RATE prints each acknowledged record, until the file /run/stop-TOPIC appears."""

from __future__ import annotations

import sys
import time
import uuid
from pathlib import Path

from confluent_kafka import KafkaError, KafkaException, Message, Producer


def report(error: KafkaError | None, record: Message) -> None:
    """End the program if the delivery has failed."""
    if error:
        raise KafkaException(error)
    key = (record.key() or b"").decode()
    print(f"acknowledged {record.partition()} {record.offset()} {key} after {record.latency():.1f} s")


servers, topic, rate = sys.argv[1:]
stop = Path(f"/run/stop-{topic}")
stop.unlink(missing_ok=True)
producer = Producer(
    {"bootstrap.servers": servers, "enable.idempotence": True, "broker.address.family": "v4", "log_level": 0}
)
while not stop.exists():
    for _ in range(int(rate) // 2):
        producer.produce(topic, b"x" * 500, uuid.uuid4().hex, on_delivery=report)
    for _ in range(5):
        time.sleep(0.1)
        producer.poll(0)
    sys.stdout.flush()
producer.flush()
