"""Starts and stops. Each test also checks that it leaves no temporary file and no descriptor."""

import gc
import os
import signal
import socket
import subprocess
import sys
import tempfile
import warnings
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tidemark_kafka import Broker, BrokerError

pytest_plugins = ["pytester"]


@pytest.fixture(autouse=True)
def nothing_is_left(tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    temporary = tmp_path_factory.mktemp("with space")
    monkeypatch.setattr(tempfile, "tempdir", str(temporary))
    gc.collect()
    descriptors = set(Path("/proc/self/fd").iterdir())
    yield
    assert not list(temporary.iterdir())
    assert len(set(Path("/proc/self/fd").iterdir())) <= len(descriptors)


def tool(broker: Broker, *args: str) -> str:
    return subprocess.check_output(["tidemark", *args, "--bootstrap-server", broker.bootstrap_servers], text=True)


def test_stop_twice_and_start_again() -> None:
    broker = Broker()
    broker.stop()
    with pytest.raises(BrokerError, match="has not started"):
        _ = broker.bootstrap_servers
    with broker.start():
        assert broker.directory.stat().st_mode & 0o777 == 0o700
        with pytest.raises(BrokerError, match="already running"):
            broker.start()
        tool(broker, "kafka-topics", "--create", "--topic", "orders")
    broker.stop()
    assert "msg=stopped" in broker.log
    with broker:
        assert "orders" not in tool(broker, "kafka-topics", "--list")


def test_a_kept_directory_has_the_defaults_for_tests(tmp_path: Path) -> None:
    with Broker(directory=tmp_path) as broker:
        assert [path.name for path in tmp_path.glob("__consumer_offsets-*")] == ["__consumer_offsets-0"]
        shown = tool(broker, "kafka-configs", "--describe", "--all", "--broker", "1")
    assert "group.initial.rebalance.delay.ms=0 sensitive" in shown


def test_values_arrive_as_they_are() -> None:
    odd = "a=b \\n 'ü' \"$HOME\" `x` #!*"
    config = {"num.partitions": 3, "auto.create.topics.enable": False, "log.cleaner.min.cleanable.ratio": 0.25}
    with Broker({**config, "broker.rack": odd, "ssl.keystore.location": Path("a b")}) as broker:
        shown = tool(broker, "kafka-configs", "--describe", "--all", "--broker", "1")
    for line in ("num.partitions=3", "topics.enable=false", "ratio=0.25", f"rack={odd}", "keystore.location=a b"):
        assert f"{line} sensitive" in shown


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"config": {"num.partitions": None}}, "num.partitions is a NoneType"),
        ({"config": {"a=b": 1}}, "not the name of a config"),
        ({"config": {"broker.rack": "a\0b"}}, "null byte"),
        ({"config": {"log.dirs": "a"}}, "give the directory as directory"),
        ({"config": {"listeners": "PLAINTEXT://127.0.0.1:0"}, "port": 1}, "either as port or"),
        ({"directory": "a,b"}, "at its comma"),
        ({"directory": ""}, "directory is empty"),
    ],
)
def test_wrong_options_are_named(options: dict[str, Any], message: str) -> None:
    with pytest.raises((TypeError, ValueError), match=message):
        Broker(**options).start()


def test_a_failed_start_has_the_brokers_message(tmp_path: Path) -> None:
    with pytest.raises(BrokerError, match=r"(?s)exit status 1.*Invalid value many for configuration num\.partitions"):
        Broker({"num.partitions": "many"}).start()
    with Broker(directory=tmp_path) as first:
        with pytest.raises(BrokerError, match="another broker is using this directory"):
            Broker(directory=tmp_path).start()
        with pytest.raises(BrokerError, match=f"127.0.0.1:{first.port}.*address already in use"):
            Broker(port=first.port).start()


def test_a_start_has_a_timeout() -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent:
        member = {
            "process.roles": "broker",
            "node.id": 2,
            "controller.listener.names": "CONTROLLER",
            "controller.quorum.bootstrap.servers": f"127.0.0.1:{silent.getsockname()[1]}",
        }
        with pytest.raises(BrokerError, match=r"not ready within the timeout of 0\.1 s"):
            Broker(member, timeout=0.1).start()


def test_stop_reports_a_crash() -> None:
    broker = Broker().start()
    with pytest.raises(BrokerError, match=r"process \d+") as refusal:
        Broker(directory=broker.directory).start()
    os.kill(int(str(refusal.value).rpartition("(process ")[2].partition(")")[0]), signal.SIGKILL)
    with pytest.raises(BrokerError, match=r"did not stop cleanly \(exit status 137\)"):
        broker.stop()
    broker.stop()


def test_a_failed_start_raises_no_sigpipe() -> None:
    script = (
        "import signal, tidemark_kafka; signal.signal(signal.SIGPIPE, signal.SIG_DFL); "
        "tidemark_kafka.Broker({'num.partitions': 'many'}).start()"
    )
    result = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=False)
    assert "Invalid value many" in result.stderr


def test_a_long_log_blocks_nothing() -> None:
    with Broker({letter * 100_000: 1 for letter in "abc"}) as broker:
        assert len(broker.log) > 200_000


def test_variables_for_others_have_no_effect(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TIDEMARK_LOG_FORMAT", "wrong")
    monkeypatch.setenv("KAFKA_OPTS", "-Djava.security.auth.login.config=missing")
    monkeypatch.setenv("PATH", "")
    with Broker() as broker:
        assert "level=WARN" not in broker.log


def test_a_forked_child_leaves_the_broker_alone() -> None:
    with Broker() as broker, warnings.catch_warnings():
        warnings.simplefilter("ignore", DeprecationWarning)  # pytest-xdist has threads
        if (child := os.fork()) == 0:
            status = 1
            try:
                broker.stop()
                with Broker():
                    status = 0
            finally:
                os._exit(status)
        assert os.waitpid(child, 0)[1] == 0
        tool(broker, "kafka-topics", "--list")


def test_a_failed_test_shows_the_log(pytester: pytest.Pytester) -> None:
    pytester.makepyfile("def test_fails(kafka_broker): assert False")
    pytester.runpytest_subprocess().stdout.fnmatch_lines(["*Captured broker log*", "*msg=ready*"])
