"""Starts a broker in the way that the argument names, prints a line, and waits to be ended from outside."""

import os
import socket
import sys
import threading

from tidemark_kafka import Broker

way = sys.argv[1]
if way == "starting":
    silent = socket.create_server(("127.0.0.1", 0))
    controller = f"127.0.0.1:{silent.getsockname()[1]}"
    member = {
        "process.roles": "broker",
        "node.id": 2,
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.bootstrap.servers": controller,
    }
    threading.Thread(target=lambda: print(silent.accept()[1], flush=True), daemon=True).start()
    Broker(member).start()

broker = Broker()
if way == "thread":
    thread = threading.Thread(target=broker.start)
    thread.start()
    thread.join()
else:
    broker.start()
if way == "fork" and os.fork() == 0:
    sys.stdin.read()  # outlives its parent
    sys.exit()
socket.create_connection(("127.0.0.1", broker.port)).close()
print(broker.bootstrap_servers, flush=True)
if way != "forget":
    sys.stdin.read()
