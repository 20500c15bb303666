// The command line and the environment of a broker.
"use strict";

const fs = require("node:fs");
const path = require("node:path");

/** Returns the path of the binary for this machine. */
function binary() {
  const directory = path.join(__dirname, "bin");
  const platforms = fs.readdirSync(directory);
  const platform = `${process.platform}-${process.arch}`;
  if (!platforms.includes(platform)) {
    throw new Error(
      `tidemark-kafka has no binary for ${platform}, only for ${platforms.join(", ")}: ` +
        "run Node on one of those, for example in a container or in WSL",
    );
  }
  return path.join(directory, platform, "tidemark");
}

/**
 * Returns the arguments that run a broker. They need no escapes, unlike a properties file.
 * @param {string} directory
 * @param {number} port
 * @param {Readonly<Record<string, unknown>>} config
 */
function serve(directory, port, config) {
  if (directory.includes(",")) {
    throw new TypeError(`Kafka would split the path ${directory} at its comma: choose another directory, or TMPDIR`);
  }
  if (port !== 0 && "listeners" in config) {
    throw new TypeError("give the port either as port or in the config listeners");
  }
  // The admin port is off, because its fixed number would collide.
  const settings = { "tidemark.admin.listener": "", listeners: `PLAINTEXT://127.0.0.1:${port}`, ...config };
  const options = Object.entries(settings).map(([key, value]) => setting(key, value));
  // The slash keeps a space at the end of the name from being trimmed.
  return ["serve", "--stop-on-stdin", "--test-defaults", `--data=${directory}/`, ...options];
}

/**
 * @param {string} key
 * @param {unknown} value
 */
function setting(key, value) {
  if (key === "log.dir" || key === "log.dirs") {
    throw new TypeError(`give the directory as directory, not as the config ${key}`);
  }
  if (key === "" || key.includes("=")) {
    throw new TypeError(`"${key}" is not the name of a config`);
  }
  if (!["string", "number", "bigint", "boolean"].includes(typeof value)) {
    throw new TypeError(`the config ${key} has the type ${typeof value}: give a string, number, bigint or boolean`);
  }
  return `--set=${key}=${value}`;
}

/** Returns this process's variables, without those that are meant for other brokers and clients. */
function environment() {
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^(KAFKA|TIDEMARK)_/.test(name)));
}

module.exports = { binary, environment, serve };
