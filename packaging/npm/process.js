// A broker's process, which stops when this process closes its standard input or exits.
"use strict";

const { spawn } = require("node:child_process");
const { randomBytes } = require("node:crypto");
const { once } = require("node:events");
const fs = require("node:fs");
const os = require("node:os");
const path = require("node:path");
const { clearTimeout, setTimeout } = require("node:timers"); // tests often replace the global ones
const { binary, environment } = require("./command.js");

class BrokerError extends Error {
  name = "BrokerError";
}

/** Returns a path that does not exist yet. */
function temporaryPath() {
  return path.resolve(os.tmpdir(), `tidemark-${randomBytes(8).toString("hex")}`);
}

/** A running `tidemark serve`. */
class BrokerProcess {
  #process;
  #log;
  /** @type {string | undefined} */
  #finalLog;

  /**
   * Runs the binary. Unless temporary is empty, that directory exists while it runs.
   * @param {string[]} args
   * @param {string} temporary
   */
  static async start(args, temporary) {
    // Unlike a pipe, a file never fills up. It has no name, so nobody has to remove it.
    const name = temporaryPath();
    const log = fs.openSync(name, "wx+", 0o600);
    try {
      fs.unlinkSync(name);
      const child = spawn(binary(), temporary ? [...args, "--temporary"] : args, {
        stdio: ["pipe", "pipe", log],
        env: environment(),
        detached: true,
      });
      await once(child, "spawn").catch((error) => {
        throw new BrokerError(`the broker did not start: ${error.message}`);
      });
      child.once("exit", (status) => {
        if (temporary && status !== 0 && status !== 1) {
          fs.rmSync(temporary, { recursive: true, force: true }); // a crash leaves the directory behind
        }
      });
      return new BrokerProcess(child, log);
    } catch (error) {
      fs.closeSync(log);
      throw error;
    }
  }

  /**
   * @param {import("node:child_process").ChildProcess} child
   * @param {number} log
   */
  constructor(child, log) {
    this.#process = child;
    this.#log = log;
    child.stdin?.on("error", () => {}); // the broker has ended, and stop reports how
    child.unref();
  }

  /**
   * Returns the broker's first output: "" if it has ended, and undefined on a timeout.
   * @param {number} timeout
   * @returns {Promise<string | undefined>}
   */
  firstOutput(timeout) {
    const output = /** @type {import("node:net").Socket} */ (this.#process.stdout);
    return new Promise((resolve) => {
      /** @param {string} [text] */
      const finish = (text) => {
        clearTimeout(timer);
        output.unref();
        resolve(text);
      };
      const timer = setTimeout(finish, Math.min(timeout, 2 ** 31 - 1)); // a longer one would end at once
      output.setEncoding("utf8").once("data", finish).once("close", () => finish(""));
    });
  }

  /** Returns what the broker has logged. */
  log() {
    if (this.#finalLog !== undefined) {
      return this.#finalLog;
    }
    const text = Buffer.alloc(fs.fstatSync(this.#log).size);
    return text.toString("utf8", 0, fs.readSync(this.#log, text, 0, text.length, 0)); // the broker shares the position
  }

  /** Stops the broker, waits, and returns its exit status. Call it once. */
  async stop() {
    const child = this.#process;
    if (child.exitCode === null && child.signalCode === null) {
      child.ref();
      child.stdin?.end();
      await once(child, "exit");
    }
    child.stdout?.destroy();
    this.#finalLog = this.log();
    fs.closeSync(this.#log);
    return child.signalCode ? 128 + os.constants.signals[child.signalCode] : child.exitCode;
  }
}

module.exports = { BrokerError, BrokerProcess, temporaryPath };
