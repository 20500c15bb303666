// A real Kafka broker for tests. index.d.ts describes the interface.
"use strict";

const path = require("node:path");
const { serve } = require("./command.js");
const { BrokerError, BrokerProcess, temporaryPath } = require("./process.js");

const linesInError = 20;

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
  return running(child, address, directory);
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

module.exports = { BrokerError, start };
