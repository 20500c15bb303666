"""The class Broker."""

import os
import tempfile
from collections.abc import Mapping
from pathlib import Path

from tidemark_kafka import _command
from tidemark_kafka._process import Process

_READY = "tidemark is ready on "
_LINES_IN_ERROR = 20


class BrokerError(RuntimeError):
    """A broker did not start, or did not stop cleanly. The message ends with the broker's last log lines."""


class Broker:
    """A Kafka broker in a process of its own, which ends at the latest when this process does.

    Use it in a `with` statement, or call `start` and `stop`.
    """

    def __init__(
        self,
        config: Mapping[str, object] | None = None,
        *,
        directory: str | os.PathLike[str] | None = None,
        port: int = 0,
        timeout: float = 60,
    ) -> None:
        """Describe a broker, without starting it.

        Args:
            config: Broker configs, as in server.properties. A value is a str, int, float, bool or path.
            directory: The log directory, which is created if needed, and kept. The default is a temporary one.
            port: The port on 127.0.0.1. The default is a free one.
            timeout: How many seconds a start may take.
        """
        if directory == "":
            raise ValueError("directory is empty: give a path, or None for a temporary directory")
        self._options = _command.settings(config or {}, port)
        self._given = None if directory is None else Path(directory).absolute()
        self._timeout = timeout
        self._process: Process | None = None
        self._running = False
        self._place: tuple[str, Path] | None = None

    @property
    def bootstrap_servers(self) -> str:
        """The HOST:PORT for clients."""
        return self._started()[0]

    @property
    def port(self) -> int:
        """The port for clients."""
        return int(self.bootstrap_servers.rpartition(":")[2])

    @property
    def directory(self) -> Path:
        """The log directory."""
        return self._started()[1]

    @property
    def log(self) -> str:
        """What the broker has logged since its last start. It can also be read after it has stopped."""
        return self._process.log() if self._process else ""

    def start(self) -> Broker:
        """Start the broker, and return it once it serves clients. A failed start raises BrokerError."""
        if self._running:
            raise BrokerError("the broker is already running: stop it first")
        directory = self._given or Path(tempfile.gettempdir(), f"tidemark-{os.urandom(8).hex()}").absolute()
        command = _command.serve(directory, self._options)
        try:
            process = self._process = Process(command, "" if self._given else str(directory))
        except OSError as error:
            raise BrokerError(f"the broker did not start: {error}") from error
        try:
            line = process.first_line(self._timeout)
            if line and line.startswith(_READY):
                self._place = line.removeprefix(_READY).split(",")[0].strip(), directory
                self._running = True
                return self
        finally:
            if not self._running:  # also after Ctrl-C
                status = process.stop()
        if line is None:
            raise self._error(f"was not ready within the timeout of {self._timeout} s")
        raise self._error(f"did not start (exit status {status})")

    def stop(self) -> None:
        """Stop the broker, and remove its temporary directory. If it is not running, do nothing.

        Raises BrokerError if the broker has crashed or could not stop cleanly.
        """
        self._running = False
        if self._process and (status := self._process.stop()):
            raise self._error(f"did not stop cleanly (exit status {status})")

    def __enter__(self) -> Broker:
        return self if self._running else self.start()

    def __exit__(self, *_: object) -> None:
        self.stop()

    def _started(self) -> tuple[str, Path]:
        if self._place is None:
            raise BrokerError("the broker has not started: use it in a with statement, or call start()")
        return self._place

    def _error(self, what: str) -> BrokerError:
        return BrokerError("\n".join([f"the broker {what}:", *self.log.splitlines()[-_LINES_IN_ERROR:]]))
