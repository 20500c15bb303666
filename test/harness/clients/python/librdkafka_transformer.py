"""An exactly-once application on librdkafka; see transformer.go."""
import random
import threading
from collections.abc import Callable
from concurrent import futures
from time import sleep, time_ns
from typing import Any

import confluent_kafka as ck

from driver import POLL_WAIT

CALL_TIMEOUT = 10  # seconds
HANG_TIMEOUT = 2 * CALL_TIMEOUT  # a call that has not returned by then ignores its timeout
LONGEST_WORK = 0.5  # seconds for a batch; without it, a fault would find all instances in the same state
COORDINATOR_ERRORS = (ck.KafkaError.NOT_COORDINATOR, ck.KafkaError.COORDINATOR_NOT_AVAILABLE,
                      ck.KafkaError.COORDINATOR_LOAD_IN_PROGRESS, ck.KafkaError._TRANSPORT, ck.KafkaError._WAIT_COORD)


class HangError(Exception):
    """send_offsets_to_transaction has not returned."""

    def __init__(self, began_ms: int) -> None:
        super().__init__(f"send_offsets_to_transaction has not returned within {HANG_TIMEOUT} s")
        self.began_ms = began_ms


def retry(call: Callable[[], object]) -> None:
    """Repeats a transactional call while its error is retriable."""
    while True:
        try:
            call()
            return
        except ck.KafkaException as e:
            if not e.args[0].retriable():
                raise


class Transformer:
    """Consumes, transforms and produces in the background."""

    def __init__(self, base: dict[str, Any], r: dict[str, Any]) -> None:
        self.id: str = r["id"]
        self.output: str = r["topic"]
        self.producer_config = base | {"transactional.id": self.id}
        self.random = random.Random(self.id)
        self.batch: list[ck.Message] = []
        self.failures: list[dict[str, Any]] = []
        self.finished = threading.Event()
        self.consumer = ck.Consumer(base | {
            "group.id": self.id, "auto.offset.reset": "earliest", "enable.auto.commit": False})
        # After a rebalance, the consumer delivers the uncommitted records again.
        self.consumer.subscribe([r["from"]], on_revoke=lambda *_: self.batch.clear())
        self.task = futures.ThreadPoolExecutor(1).submit(self.run)

    def run(self) -> None:
        while not self.finished.is_set():
            try:
                self.use(ck.Producer(self.producer_config))
            except HangError as e:
                self.failures.append({"time": e.began_ms, "error": str(e), "hung": True})
            except (ck.KafkaException, SystemError) as e:  # the binding may wrap a fatal error in a SystemError
                self.failures.append({"time": time_ns() // 1_000_000, "error": str(e.__cause__ or e)})
        self.consumer.close()

    def use(self, producer: ck.Producer) -> None:
        retry(lambda: producer.init_transactions(CALL_TIMEOUT))  # ends the transaction of the previous producer
        self.rewind()
        while not self.finished.is_set():
            self.poll()
            if not self.batch:
                continue
            try:
                self.transact(producer)
            except ck.KafkaException as e:
                if not e.args[0].txn_requires_abort():
                    raise
                retry(lambda: producer.abort_transaction(CALL_TIMEOUT))
                self.rewind()

    def poll(self) -> None:
        self.batch.clear()
        while (message := self.consumer.poll(0 if self.batch else POLL_WAIT)) is not None:
            if not message.error():
                self.batch.append(message)
            elif message.error().fatal():
                raise ck.KafkaException(message.error())

    def transact(self, producer: ck.Producer) -> None:
        sleep(self.random.uniform(0, LONGEST_WORK))
        producer.begin_transaction()
        positions = {}
        for m in self.batch:
            producer.produce(self.output, f"{self.id} {m.value().decode()}", partition=m.partition())
            positions[m.partition()] = ck.TopicPartition(m.topic(), m.partition(), m.offset() + 1)
        retry(lambda: self.send_offsets(producer, list(positions.values())))
        retry(lambda: producer.commit_transaction(CALL_TIMEOUT))

    def send_offsets(self, producer: ck.Producer, offsets: list[ck.TopicPartition]) -> None:
        """Makes the call on another thread, which keeps the producer if the call hangs."""
        began_ms = time_ns() // 1_000_000
        executor = futures.ThreadPoolExecutor(1)
        call = executor.submit(
            producer.send_offsets_to_transaction, offsets, self.consumer.consumer_group_metadata(), CALL_TIMEOUT)
        executor.shutdown(wait=False)
        try:
            call.result(HANG_TIMEOUT)
        except futures.TimeoutError:
            raise HangError(began_ms) from None

    def rewind(self) -> None:
        if assigned := self.consumer.assignment():
            for partition in self.committed(assigned):
                partition.offset = max(partition.offset, 0)
                self.consumer.seek(partition)

    def committed(self, partitions: list[ck.TopicPartition]) -> list[ck.TopicPartition]:
        """Waits for the group's coordinator, which the library leaves to its caller."""
        while True:
            try:
                return self.consumer.committed(partitions)
            except ck.KafkaException as e:
                if e.args[0].code() not in COORDINATOR_ERRORS:
                    raise
                sleep(POLL_WAIT)

    def report(self) -> dict[str, Any]:
        if self.task.done():
            self.task.result()  # raises an unexpected error
        return {"failures": [self.failures.pop(0) for _ in range(len(self.failures))]}

    def finish(self) -> None:
        self.finished.set()
        self.task.result()
