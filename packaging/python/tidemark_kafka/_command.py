"""The command line and the environment of a broker."""

import os
from collections.abc import Mapping
from pathlib import Path

BINARY = str(Path(__file__).absolute().with_name("tidemark"))


def settings(config: Mapping[str, object], port: int) -> list[str]:
    """Return the options of `tidemark serve` for a config. They need no escapes, unlike a properties file."""
    if port and "listeners" in config:
        raise ValueError("give the port either as port or in the config listeners")
    for key in config:
        if key in ("log.dir", "log.dirs"):
            raise ValueError(f"give the directory as directory, not as the config {key}")
        if not key or "=" in key:
            raise ValueError(f"{key!r} is not the name of a config")
    # The admin port is off, because its fixed number would collide.
    merged = {"tidemark.admin.listener": "", "listeners": f"PLAINTEXT://127.0.0.1:{port}", **config}
    return [f"--set={key}={_text(key, value)}" for key, value in merged.items()]


def _text(key: str, value: object) -> str:
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, (str, os.PathLike)):
        return os.fsdecode(value)
    if isinstance(value, (int, float)):
        return str(value)
    raise TypeError(f"the config {key} is a {type(value).__name__}: give a str, int, float, bool or path")


def serve(directory: Path, options: list[str]) -> list[str]:
    """Return the command that runs a broker."""
    if "," in str(directory):
        raise ValueError(f"Kafka would split the path {directory} at its comma: choose another directory, or TMPDIR")
    # The slash keeps a space at the end of the name from being trimmed.
    return [BINARY, "serve", "--stop-on-stdin", "--test-defaults", f"--data={directory}/", *options]


def environment() -> dict[str, str]:
    """Return this process's variables, without those that are meant for other brokers and clients."""
    return {name: value for name, value in os.environ.items() if not name.startswith(("KAFKA_", "TIDEMARK_"))}
