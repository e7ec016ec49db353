// Runs real hosts, and talks to them through the commands and the API.

import { execFile, spawn } from "node:child_process";
import { createHash, randomBytes, randomInt } from "node:crypto";
import { once } from "node:events";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

import { expect } from "@playwright/test";

/** The limit for waits that take a few seconds on an idle machine. */
export const TIMEOUT = 60_000;

export const ROOT = fileURLToPath(new URL("../../..", import.meta.url));

const BINARY = process.env.PUMPHOUSE_BINARY ?? path.join(ROOT, "target/debug/pumphouse");
const TARGET = path.resolve(BINARY, "../..");
const OPERATOR_TOKEN = randomBytes(32).toString("hex");

/** How long a canary must run before it becomes the active version. No test lasts that long. */
const CANARY_SECONDS = 900;

/**
 * The port of the next host. It is below the ports that the Rust tests and outgoing connections use. Each host gets a
 * new port, because a host calls itself `MACHINE:PORT`, and hosts that share a store need different names.
 */
let nextPort = 16_000;

/**
 * A shell script that runs the host, and kills it when the pipe from the test closes. So no host outlives its test,
 * however the test ends.
 */
const WITH_WATCHDOG = 'exec 3<&0; (read -r _ <&3; kill -9 $$) & exec "$@" </dev/null 3<&-';

/** The path of a handler that `cargo xtask guests` has built. */
export function guest(name) {
  return path.join(ROOT, "guests/target/wasm32-wasip2/release", `${name}.wasm`);
}

function digestOf(name) {
  const component = fs.readFileSync(guest(name));
  return createHash("sha256").update(component).digest("hex");
}

/** The version of a handler from `guest`, as the commands and the page show it: the start of its digest. */
export function versionOf(name) {
  return digestOf(name).slice(0, 12);
}

/** A loopback address that no other test uses, even while its host is down. */
function unusedAddress() {
  return `127.${randomInt(1, 255)}.${randomInt(256)}.${randomInt(1, 255)}`;
}

/** Waits until `check` returns `expected`. */
export async function waitFor(message, check, expected = true) {
  await expect.poll(check, { message, timeout: 3 * TIMEOUT, intervals: [50, 100] }).toBe(expected);
}

/** Starts PostgreSQL. It runs until `stop` is called or the test process ends. */
export async function startPostgres() {
  const program = path.join(TARGET, "debug/pumphouse-test-brokers");
  const server = spawn(program, ["start", "postgres"], { stdio: ["pipe", "pipe", "inherit"] });

  for await (const url of createInterface(server.stdout)) {
    return { url, stop: () => server.stdin.end() };
  }
  throw new Error("PostgreSQL didn't start");
}

/** A folder with a configuration, and the process that runs in it. */
export class Host {
  #folder = fs.mkdtempSync(path.join(os.tmpdir(), "pumphouse-browser-"));
  #address = `${unusedAddress()}:${nextPort++}`;
  #environment;
  #process;

  url = `http://${this.#address}`;
  token = OPERATOR_TOKEN;

  /**
   * `config` is TOML, which is appended to the table `[host]`. `store` is the URL of a PostgreSQL database that hosts
   * share. With `isDurable`, the messages outlast a restart.
   */
  constructor(config, { store, isDurable } = {}) {
    const head = [
      isDurable ? "" : 'embedded.mode = "memory"',
      "[host]",
      `admin.listen = "${this.#address}"`,
      'admin.token = { env = "PUMPHOUSE_TOKEN" }',
      "max_instances = 64",
      store ? 'store = { env = "STORE" }' : "",
    ];
    fs.writeFileSync(this.#path("pumphouse.toml"), [...head, config].join("\n"));

    this.#environment = { PUMPHOUSE_TOKEN: this.token, STORE: store, HOME: this.#folder };
    this.#shareCompileCache();
  }

  #path(name) {
    return path.join(this.#folder, name);
  }

  /** Shares compiled guests with the Rust tests, because compiling takes long. */
  #shareCompileCache() {
    const compiled = path.join(TARGET, "e2e/compiled");
    for (const folder of [compiled, this.#path("state")]) {
      fs.mkdirSync(folder, { recursive: true, mode: 0o700 });
    }
    fs.symlinkSync(compiled, this.#path("state/cache"));
  }

  /** Starts the process, and waits until it is ready. */
  async start() {
    const log = fs.openSync(this.#path("host.log"), "a");
    this.#process = spawn("/bin/sh", ["-c", WITH_WATCHDOG, "sh", BINARY, "run"], {
      cwd: this.#folder,
      env: this.#environment,
      stdio: ["pipe", log, log],
    });
    fs.closeSync(log);

    await waitFor("the host is ready", async () => {
      if (this.#process.exitCode !== null) throw new Error(`the host ended:\n${this.log()}`);
      const response = await fetch(`${this.url}/readyz`).catch(() => null);
      return response?.ok;
    });
  }

  /** Kills the process, and waits until it has ended. */
  async kill() {
    if (this.#process?.kill("SIGKILL")) await once(this.#process, "exit");
  }

  /** Stops the process without closing its connections, until the returned function is called. */
  freeze() {
    this.#process.kill("SIGSTOP");
    return () => this.#process.kill("SIGCONT");
  }

  /** Changes the text of the configuration, and starts the host again. */
  async restartWith(change) {
    await this.kill();
    const file = this.#path("pumphouse.toml");
    fs.writeFileSync(file, change(fs.readFileSync(file, "utf8")));
    await this.start();
  }

  /** Kills the process, and deletes the folder. */
  async remove() {
    await this.kill();
    fs.rmSync(this.#folder, { recursive: true, maxRetries: 10 });
  }

  log() {
    return fs.readFileSync(this.#path("host.log"), "utf8");
  }

  /** Runs a command, and returns its output. */
  async run(args, environment = {}) {
    const env = { ...this.#environment, ...environment };
    const options = { cwd: this.#folder, env, timeout: 3 * TIMEOUT };
    return (await promisify(execFile)(BINARY, args, options)).stdout;
  }

  /** Sends a request, by default as the operator, and returns the answer's JSON. */
  async request(method, resource, body, token = this.token) {
    const isFile = Buffer.isBuffer(body);
    const response = await fetch(this.url + resource, {
      method,
      headers: {
        authorization: `Bearer ${token}`,
        "content-type": isFile ? "application/octet-stream" : "application/json",
      },
      body: isFile ? body : JSON.stringify(body),
      signal: AbortSignal.timeout(3 * TIMEOUT),
    });

    const text = await response.text();
    if (!response.ok) throw new Error(`${method} ${resource}: ${response.status} ${text}`);
    return text && JSON.parse(text);
  }

  /** Publishes copies of a message. A `body` that isn't text is sent as JSON. */
  async publish(queue, { body, ...message }, count = 1) {
    message.body = typeof body === "object" ? JSON.stringify(body) : body;
    for (let sent = 0; sent < count; sent++) {
      await this.request("POST", `/v1/queues/${queue}/messages`, message);
    }
  }

  /** Uploads a guest, and waits until every host runs it. `canary` is a percentage. */
  async deploy(handler, name, { canary, commit, token } = {}) {
    const component = fs.readFileSync(guest(name));
    const plan = canary && { canary, min_seconds: CANARY_SECONDS };
    const query = new URLSearchParams({ digest: digestOf(name), ...plan });
    if (commit) query.set("commit", commit);
    await this.request("POST", `/v1/handlers/${handler}/versions?${query}`, component, token);
    await this.waitForRollout(handler);
  }

  async waitForRollout(handler) {
    await waitFor(`every host runs the new version of ${handler}`, async () => {
      const { hosts } = await this.request("GET", `/v1/handlers/${handler}/rollout`);
      return hosts.length > 0 && hosts.every((host) => host.state === "running");
    });
  }

  /** Creates a token such as `acme/laptop`, and returns its secret. */
  async createToken(name, role) {
    return (await this.request("POST", `/v1/tokens/${name}`, { role })).secret;
  }

  /** The status of a subscription, on all hosts. */
  async subscription(name) {
    const { subscriptions } = await this.request("GET", "/status");
    return subscriptions.find((subscription) => subscription.name === name);
  }

  async waitForHandled(name, count) {
    await waitFor(`handled by ${name}`, async () => (await this.subscription(name)).handled, count);
  }

  async countDeadLetters() {
    return (await this.request("GET", "/v1/dead-letters/summary")).total;
  }

  async waitForDeadLetters(count) {
    await waitFor("dead letters", () => this.countDeadLetters(), count);
  }
}
