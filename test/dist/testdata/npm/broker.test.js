// Starts and stops, from CommonJS. Each test also checks that it leaves no temporary file.
"use strict";

const assert = require("node:assert/strict");
const { execFileSync, spawn, spawnSync } = require("node:child_process");
const { once } = require("node:events");
const fs = require("node:fs");
const net = require("node:net");
const os = require("node:os");
const path = require("node:path");
const { after, afterEach, test } = require("node:test");
const { BrokerError, start } = require("tidemark-kafka");

const command = "node_modules/.bin/tidemark";
const temporary = (process.env.TMPDIR = fs.mkdtempSync(path.join(os.tmpdir(), "with space")));
afterEach(() => assert.deepEqual(fs.readdirSync(temporary), []));
after(() => fs.rmdirSync(temporary));

function tool(broker, ...args) {
  return execFileSync(command, [...args, "--bootstrap-server", broker.bootstrapServers], { encoding: "utf8" });
}

test("every stop waits for the end", async () => {
  const broker = await start();
  assert.equal(tool(broker, "kafka-topics", "--list"), "__consumer_offsets\n");
  const first = broker.stop();
  await broker[Symbol.asyncDispose]();
  assert.match(broker.log(), /msg=stopped/);
  await first;
  await broker.stop();
});

test("values arrive as they are", async () => {
  const odd = "a=b \\n 'ü' \"$HOME\" `x` #!*";
  const config = { "num.partitions": 3, "auto.create.topics.enable": false, "log.retention.bytes": 2n ** 62n };
  const broker = await start({ config: { ...config, "broker.rack": odd } });
  const shown = tool(broker, "kafka-configs", "--describe", "--all", "--broker", "1");
  await broker.stop();
  for (const line of ["num.partitions=3", "topics.enable=false", "bytes=4611686018427387904", `rack=${odd}`]) {
    assert.ok(shown.includes(`${line} sensitive`), line);
  }
});

test("wrong options are named", async () => {
  for (const [options, message] of [
    [{ dir: "a" }, /unknown option "dir"/],
    [{ config: { "num.partitions": undefined } }, /num.partitions has the type undefined/],
    [{ config: { "a=b": 1 } }, /not the name of a config/],
    [{ config: { "broker.rack": "a\0b" } }, /null bytes/],
    [{ config: { "log.dirs": "a" } }, /give the directory as directory/],
    [{ config: { listeners: "PLAINTEXT://127.0.0.1:0" }, port: 1 }, /either as port or/],
    [{ directory: "a,b" }, /at its comma/],
    [{ directory: "" }, /directory is empty/],
  ]) {
    await assert.rejects(start(options), message);
  }
});

test("a failed start has the broker's message", async () => {
  const failed = start({ config: { "num.partitions": "many" } });
  await assert.rejects(failed, BrokerError);
  await assert.rejects(failed, /exit status 1.*Invalid value many for configuration num.partitions/s);
  const first = await start();
  await assert.rejects(start({ port: first.port }), new RegExp(`127.0.0.1:${first.port}.*address already in use`));
  await first.stop();
});

test("a start has a timeout", async (t) => {
  const silent = net.createServer((socket) => socket.on("error", () => {}).resume()).listen(0, "127.0.0.1");
  t.after(() => silent.close());
  await once(silent, "listening");
  const config = {
    "process.roles": "broker",
    "node.id": 2,
    "controller.listener.names": "CONTROLLER",
    "controller.quorum.bootstrap.servers": `127.0.0.1:${silent.address().port}`,
  };
  await assert.rejects(start({ config, timeout: 100 }), /not ready within the timeout of 100 ms/);
});

test("stop reports a crash", async () => {
  const broker = await start();
  const refusal = await start({ directory: broker.directory }).catch(String);
  process.kill(Number(refusal.match(/using this directory \(process (\d+)/)[1]), "SIGKILL");
  await assert.rejects(broker.stop(), /did not stop cleanly \(exit status 137\)/);
  await broker.stop();
});

test("a long log blocks nothing", async () => {
  const config = Object.fromEntries(["a", "b", "c"].map((letter) => [letter.repeat(100_000), 1]));
  const broker = await start({ config });
  assert.ok(broker.log().length > 200_000);
  await broker.stop();
});

test("variables for others have no effect", async (t) => {
  process.env.TIDEMARK_LOG_FORMAT = "wrong";
  t.after(() => delete process.env.TIDEMARK_LOG_FORMAT);
  const broker = await start();
  assert.match(broker.log(), /msg=ready/);
  await broker.stop();
});

test("another platform is named", async (t) => {
  const { platform } = process;
  t.after(() => Object.defineProperty(process, "platform", { value: platform }));
  Object.defineProperty(process, "platform", { value: "win32" });
  await assert.rejects(start(), /no binary for win32-\w+, only for .*linux-/);
});

test("the command passes on signals and the exit status", async () => {
  assert.equal(spawnSync(command, ["serve", "--wrong"]).status, 1);
  const directory = path.join(temporary, "data");
  const args = ["serve", "--data", directory, "--listen", "127.0.0.1:0", "--set", "tidemark.admin.listener="];
  const serve = spawn(command, args, { stdio: ["ignore", "pipe", "ignore"] });
  await once(serve.stdout, "data");
  serve.kill();
  assert.deepEqual(await once(serve, "exit"), [0, null]);
  fs.rmSync(directory, { recursive: true });
});
