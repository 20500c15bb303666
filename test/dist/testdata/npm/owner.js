// Starts a broker in the way that the argument names, prints a line, and waits to be ended from outside.
"use strict";

const { once } = require("node:events");
const net = require("node:net");
const { Worker, isMainThread } = require("node:worker_threads");
const { start } = require("tidemark-kafka");

async function main(way) {
  if (way === "thread") {
    await once(new Worker(__filename, { argv: ["forget"] }), "exit");
  } else if (way === "starting") {
    const silent = net.createServer(() => console.log("connected")).listen(0, "127.0.0.1");
    await once(silent, "listening");
    const config = {
      "process.roles": "broker",
      "node.id": 2,
      "controller.listener.names": "CONTROLLER",
      "controller.quorum.bootstrap.servers": `127.0.0.1:${silent.address().port}`,
    };
    await start({ config });
  } else {
    console.log((await start()).bootstrapServers);
  }
  if (way !== "forget" && isMainThread) {
    process.stdin.resume();
  }
}

main(process.argv[2]);
