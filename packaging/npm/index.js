// A real Kafka broker for tests. index.d.ts describes the interface.
"use strict";

const net = require("node:net");
const path = require("node:path");
const { setTimeout: sleep } = require("node:timers/promises");
const { serve } = require("./command.js");
const { BrokerError, BrokerProcess, temporaryPath } = require("./process.js");

const linesInError = 20;

// Size, API key, version, correlation id, no client id, and the group "g".
const findCoordinator = Buffer.from(["0000000d", "000a", "0000", "00000000", "ffff", "000167"].join(""), "hex");
const coordinatorNotAvailable = 15;

/** @type {typeof import("./index.d.ts").start} */
async function start({ config = {}, directory: given, port = 0, timeout = 60_000, ...rest } = {}) {
  const [unknown] = Object.keys(rest);
  if (unknown !== undefined) {
    throw new TypeError(`unknown option "${unknown}": the options are config, directory, port and timeout`);
  }
  if (given === "") {
    throw new TypeError("directory is empty: give a path, or leave it out for a temporary directory");
  }
  const directory = given ? path.resolve(given) : temporaryPath();
  const child = await BrokerProcess.start(serve(directory, port, config), given ? "" : directory);
  const output = await child.firstOutput(timeout);
  const address = output?.match(/^tidemark is ready on ([^,\n]+)/)?.[1];
  if (address === undefined) {
    const status = await child.stop();
    const late = `was not ready within the timeout of ${timeout} ms`;
    throw failure(child, output === undefined ? late : `did not start (exit status ${status})`);
  }
  const broker = running(child, address, directory);
  if (!("listeners" in config)) {
    await prepareGroups(broker.port);
  }
  return broker;
}

/**
 * @param {InstanceType<typeof BrokerProcess>} child
 * @param {string} address
 * @param {string} directory
 * @returns {import("./index.d.ts").Broker}
 */
function running(child, address, directory) {
  /** @type {Promise<unknown> | undefined} */
  let stopping;
  async function stop() {
    if (stopping) {
      await stopping;
      return;
    }
    const status = await (stopping = child.stop());
    if (status !== 0) {
      throw failure(child, `did not stop cleanly (exit status ${status})`);
    }
  }
  const port = Number(address.slice(address.lastIndexOf(":") + 1));
  return { bootstrapServers: address, port, directory, log: () => child.log(), stop, [Symbol.asyncDispose]: stop };
}

/**
 * @param {InstanceType<typeof BrokerProcess>} child
 * @param {string} what
 */
function failure(child, what) {
  const lines = child.log().trimEnd().split("\n").slice(-linesInError);
  return new BrokerError([`the broker ${what}:`, ...lines].join("\n"));
}

/**
 * Has the broker create __consumer_offsets, if that takes no more than about a second. As in Kafka, the first request
 * for a coordinator does that and fails. A consumer would then log an error and pause.
 * @param {number} port
 * @returns {Promise<void>}
 */
function prepareGroups(port) {
  return new Promise((resolve) => {
    let tries = 500;
    const socket = net.connect(port, "127.0.0.1");
    socket.setTimeout(1000, () => socket.destroy());
    socket.on("error", () => {}).on("close", () => resolve());
    socket.on("data", async (/** @type {Buffer} */ answer) => {
      if (answer[9] !== coordinatorNotAvailable || --tries === 0) {
        socket.destroy();
        return;
      }
      await sleep(2);
      socket.write(findCoordinator);
    });
    socket.write(findCoordinator);
  });
}

module.exports = { BrokerError, start };
