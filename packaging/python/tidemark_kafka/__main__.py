"""The command `tidemark`."""

import os
import signal
import sys

from tidemark_kafka._command import BINARY


def main() -> None:
    """Replace this process with the binary."""
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)  # Python ignores it, and the binary would inherit that
    os.execv(BINARY, [BINARY, *sys.argv[1:]])


if __name__ == "__main__":
    main()
