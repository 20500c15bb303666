"""A broker's process, which stops when this process closes its standard input or exits."""

import atexit
import contextlib
import os
import selectors
import shutil
import subprocess
import tempfile
import threading

from tidemark_kafka._command import environment

# The set keeps the garbage collector from closing the input of a broker that is still in use.
_running: set[Process] = set()
# A fork waits for this lock, so a child inherits no pipe that _running does not list.
_lock = threading.RLock()


class Process:
    """A running `tidemark serve`."""

    def __init__(self, command: list[str], temporary: str) -> None:
        """Run the command. Unless temporary is empty, that directory exists while the command runs."""
        self._final_log, self._temporary = "", temporary
        with _lock, contextlib.ExitStack() as on_failure:
            # Unlike a pipe, a file never fills up. It has no name, so nobody has to remove it.
            self._log = on_failure.enter_context(tempfile.TemporaryFile())
            # The read end stays open here, so that a write to a broker that has exited raises no SIGPIPE.
            read_end, write_end = os.pipe()
            self._read_end = on_failure.enter_context(os.fdopen(read_end, "rb", 0))
            self._input = on_failure.enter_context(os.fdopen(write_end, "wb", 0))
            self._process = subprocess.Popen(
                [*command, "--temporary"] if temporary else command,
                bufsize=0,
                stdin=self._read_end,
                stdout=subprocess.PIPE,
                stderr=self._log,
                env=environment(),
                start_new_session=True,
            )
            assert self._process.stdout
            self._output = self._process.stdout
            _running.add(self)
            on_failure.pop_all()

    def first_line(self, timeout: float) -> str | None:
        """Return the broker's first line of output: "" if it has ended, and None on a timeout."""
        with selectors.DefaultSelector() as selector:
            selector.register(self._output, selectors.EVENT_READ)
            return self._output.readline().decode() if selector.select(timeout) else None

    def log(self) -> str:
        """Return what the broker has logged."""
        if self._log.closed:
            return self._final_log
        file = self._log.fileno()
        return os.pread(file, os.fstat(file).st_size, 0).decode(errors="replace")  # the broker shares the position

    def stop(self) -> int:
        """Stop the broker, wait, and return its exit status. Further calls, and those of a forked child, return 0."""
        with _lock:
            if self not in _running:
                return 0
            _running.remove(self)
            # A line also arrives if a child that C code has forked holds the pipe open.
            with self._input, self._read_end:
                self._input.write(b"\n")
        with self._output, self._log:
            status = self._process.wait()
            self._final_log = self.log()
        if self._temporary and status not in (0, 1):  # a crash leaves the directory behind
            shutil.rmtree(self._temporary, ignore_errors=True)
        return status if status >= 0 else 128 - status

    def disown(self) -> None:
        """Leave the broker to the parent, after a fork."""
        _running.remove(self)
        for file in (self._input, self._read_end, self._output, self._log):
            file.close()
        self._process.poll()  # finds that the broker is no child of this process, so Popen gives no warning


def _after_fork_in_child() -> None:
    for process in list(_running):
        process.disown()
    _lock.release()


@atexit.register
def _stop_all() -> None:
    """Wait for forgotten brokers, so that their ports and directories are free once this process has ended."""
    for process in list(_running):
        process.stop()


os.register_at_fork(before=_lock.acquire, after_in_parent=_lock.release, after_in_child=_after_fork_in_child)
