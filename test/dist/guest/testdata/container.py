"""Start the image with Testcontainers in each mode, and print a record that a consumer group has read from it."""

from confluent_kafka import Consumer, Producer
from testcontainers.kafka import KafkaContainer  # type: ignore[import-not-found]

IMAGE = "tidemark:8.0.0"

for mode, container in {"zookeeper": KafkaContainer(IMAGE), "kraft": KafkaContainer(IMAGE).with_kraft()}.items():
    with container:
        servers = container.get_bootstrap_server()
        producer = Producer({"bootstrap.servers": servers})
        producer.produce("orders", mode)
        producer.flush()
        consumer = Consumer({"bootstrap.servers": servers, "group.id": "billing", "auto.offset.reset": "earliest"})
        consumer.subscribe(["orders"])
        print(consumer.consume(1)[0].value())
        consumer.close()
        del producer  # it would keep reconnecting to the stopped container
