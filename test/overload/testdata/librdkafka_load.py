"""Runs librdkafka's part of a load. The argument is a librdkafkaLoad as JSON, and SIGUSR1 starts the load."""

import json
import os
import signal
import sys
import threading
import time
import traceback
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Message, Producer, TopicPartition

LOAD: dict[str, Any] = json.loads(sys.argv[1])
TOPIC: str = LOAD["Topic"]
VALUE = Path(LOAD["ValueFile"]).read_bytes()
CONNECT_SECONDS = 120

# The clients' threads only append to these lists.
work: list[int] = []
acks: list[dict[str, int]] = []


def prepare_producer(index: int) -> Callable[[], None]:
    """Connects to the leader, and returns a function that writes all records at once."""
    producer = Producer(LOAD["Config"])
    partition = index % LOAD["Partitions"]
    producer.produce(TOPIC, b"first", partition=partition)
    if producer.flush(CONNECT_SECONDS) > 0:
        raise TimeoutError("a producer could not write its first record")

    def delivered(error: KafkaError | None, message: Message) -> None:
        if error is not None:
            return
        work.append(1)
        offset = message.offset()
        if offset is not None and offset >= 0:  # the response to a retry may have none
            acks.append({"Partition": partition, "Offset": offset, "Timestamp": message.timestamp()[1]})

    def run() -> None:
        first = LOAD["FirstTimestamp"] + index * LOAD["Records"]
        for timestamp in range(first, first + LOAD["Records"]):
            producer.produce(TOPIC, VALUE, partition=partition, timestamp=timestamp, on_delivery=delivered)
        producer.flush()

    return run


def prepare_reader(index: int) -> Callable[[], None]:
    """Returns a function that reads one partition from its start."""
    consumer = Consumer(LOAD["Config"] | {"group.id": TOPIC, "enable.auto.commit": False})
    consumer.list_topics(TOPIC, CONNECT_SECONDS)

    def run() -> None:
        consumer.assign([TopicPartition(TOPIC, index % LOAD["Partitions"], OFFSET_BEGINNING)])
        left = LOAD["Records"]
        while left > 0:
            message = consumer.poll(1)
            if message is not None and message.error() is None:
                work.append(1)
                left -= 1

    return run


def prepare_member(index: int) -> Callable[[], None]:
    """Returns a function that joins and leaves a group again and again, each time as a new client."""
    group = index % LOAD["Groups"]
    protocol = {"group.protocol": "consumer"} if group % 2 else {"partition.assignment.strategy": "cooperative-sticky"}

    def run() -> None:
        while True:
            consumer = Consumer(LOAD["Config"] | protocol | {"group.id": f"{TOPIC}-{group}"})
            consumer.subscribe([TOPIC])
            while not consumer.assignment():
                consumer.poll(0.2)
            work.append(1)
            consumer.poll(LOAD["StaySeconds"])
            consumer.close()

    return run


def exit_on_error(failure: threading.ExceptHookArgs) -> None:
    """Ends the process without a result, which fails the test."""
    traceback.print_exception(failure.exc_type, failure.exc_value, failure.exc_traceback)
    os._exit(1)


def main() -> None:
    """Prepares the clients, and runs them until they are done or the time is over."""
    signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGUSR1})
    threading.excepthook = exit_on_error
    prepare = {"produce": prepare_producer, "backfill": prepare_reader, "rebalance": prepare_member}[LOAD["Kind"]]
    with ThreadPoolExecutor(8) as pool:
        clients = list(pool.map(prepare, range(LOAD["Clients"])))
    print("the clients are ready", flush=True)
    signal.sigwait({signal.SIGUSR1})

    deadline = time.monotonic() + LOAD["Seconds"]
    threads = [threading.Thread(target=client) for client in clients]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(max(deadline - time.monotonic(), 0))
    Path(LOAD["ResultFile"]).write_text(json.dumps({"Work": len(work), "Acks": acks.copy()}))
    os._exit(0)  # closing the clients would wait for the brokers


main()
