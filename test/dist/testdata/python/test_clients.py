"""Stock clients with the fixture. pytest-xdist runs these tests side by side."""

from pathlib import Path

import kafka  # type: ignore[import-untyped]
import pytest
from confluent_kafka import Consumer, Producer
from confluent_kafka.admin import AdminClient

from tidemark_kafka import Broker


def produce(broker: Broker, value: bytes) -> None:
    producer = Producer({"bootstrap.servers": broker.bootstrap_servers, "transactional.id": "till"})
    producer.init_transactions(60)
    producer.begin_transaction()
    producer.produce("orders", value)
    producer.commit_transaction(60)


def consume(broker: Broker) -> bytes | None:
    """Read and commit one record. An automatic commit could move the group past the next one."""
    config = {"group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False}
    with Consumer({"bootstrap.servers": broker.bootstrap_servers, **config}) as consumer:
        consumer.subscribe(["orders"])
        message = consumer.poll(60)
        assert message is not None, broker.log
        consumer.commit(message=message, asynchronous=False)
        return message.value()


@pytest.mark.parametrize("value", [b"one", b"two", b"three"])
def test_confluent_kafka(kafka_broker: Broker, value: bytes) -> None:
    produce(kafka_broker, value)
    assert consume(kafka_broker) == value


@pytest.mark.parametrize("kafka_broker_config", [{"num.partitions": 3}])
def test_kafka_python(kafka_broker: Broker) -> None:
    producer = kafka.KafkaProducer(bootstrap_servers=kafka_broker.bootstrap_servers)
    producer.send("orders", b"hello").get(60)
    assert producer.partitions_for("orders") == {0, 1, 2}
    producer.close()
    consumer = kafka.KafkaConsumer(
        "orders",
        bootstrap_servers=kafka_broker.bootstrap_servers,
        group_id="billing",
        auto_offset_reset="earliest",
        consumer_timeout_ms=60_000,
    )
    assert next(consumer).value == b"hello"
    consumer.close()


def test_the_start_creates_the_topic_for_groups(kafka_broker: Broker) -> None:
    admin = AdminClient({"bootstrap.servers": kafka_broker.bootstrap_servers})
    assert list(admin.list_topics(timeout=60).topics) == ["__consumer_offsets"]


def test_a_given_directory_is_kept_and_reopened(tmp_path: Path) -> None:
    directory = tmp_path / "new" / "it's $HOME & ü "
    with Broker(directory=directory) as first:
        produce(first, b"one")
        produce(first, b"two")
        assert consume(first) == b"one"
    assert (directory / ".kafka_cleanshutdown").exists()
    with Broker({"offsets.topic.num.partitions": 50}, directory=str(directory)) as second:
        assert second.directory == directory
        assert consume(second) == b"two"


def test_own_listeners_with_a_login() -> None:
    password = "p=ü $(x) #!"
    module = "org.apache.kafka.common.security.plain.PlainLoginModule"
    config = {
        "listeners": "SASL_PLAINTEXT://127.0.0.1:0,PLAINTEXT://127.0.0.1:0",
        "sasl.enabled.mechanisms": "PLAIN",
        "listener.name.sasl_plaintext.plain.sasl.jaas.config": f'{module} required\n user_app="{password}";',
    }
    with Broker(config) as broker:
        login = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.username": "app"}
        admin = AdminClient({"bootstrap.servers": broker.bootstrap_servers, "sasl.password": password, **login})
        assert admin.list_topics(timeout=60).brokers[1].port == broker.port
