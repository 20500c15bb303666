"""The fixtures, which pytest finds by itself once the package is installed."""

from collections.abc import Iterator, Mapping

import pytest

from tidemark_kafka import Broker


@pytest.fixture
def kafka_broker_config() -> Mapping[str, object]:
    """Give the config of kafka_broker. Override or parametrize this fixture to change it."""
    return {}


@pytest.fixture
def kafka_broker(request: pytest.FixtureRequest, kafka_broker_config: Mapping[str, object]) -> Iterator[Broker]:
    """Run an empty Kafka broker for one test. Clients connect to kafka_broker.bootstrap_servers."""
    with Broker(kafka_broker_config) as broker:
        yield broker
        request.node.add_report_section("teardown", "broker log", broker.log)  # shown if the test has failed
