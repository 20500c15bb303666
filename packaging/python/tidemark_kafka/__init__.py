"""A real Kafka broker for tests, without a JVM or Docker.

with Broker(config={"num.partitions": 3}) as broker:
    producer = Producer({"bootstrap.servers": broker.bootstrap_servers})
"""

from tidemark_kafka._broker import Broker, BrokerError

__all__ = ["Broker", "BrokerError"]
