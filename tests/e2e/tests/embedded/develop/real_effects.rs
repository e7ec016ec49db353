//! Tests what `test`, `invoke` and unit tests show of a handler in JavaScript: its sockets, its
//! background work, its batches and its stack.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::TcpListener;
use std::process::Command;
use std::thread;

use pumphouse_e2e::{TestEnv, build_project, run};

pumphouse_e2e::tests! {
    a_case_passes_only_if_the_handler_has_worked: javascript,
}

const HANDLER: &str = r#"import { connect } from "node:net";
import { Unacceptable, ack, publish } from "pumphouse";

async function load() {
  await null;
  throw new Error("no order");
}

async function ask() {
  for (;;) {
    const socket = connect(6379, "cache.internal").end("ping");
    const answer = await new Promise((resolve) => socket.on("data", resolve).on("error", () => resolve()));
    if (answer) return String(answer);
  }
}

export async function handle(message) {
  if (message.text() === "invalid") throw new Unacceptable("a bug");
  if (message.text() === "await") await load();
  if (message.text() === "timer") setTimeout(() => null.later, 50);
  if (message.text() === "exit") setTimeout(() => process.exit(1), 50);
  publish("next", message.text() === "socket" ? await ask() : message.text());
  return ack();
}

export async function handleBatch(messages) {
  if (messages.length > 1) throw new Error("a bug in batches");
  return handle(messages[0]);
}
"#;

const UNIT_TEST: &str = r#"import assert from "node:assert/strict";
import { test } from "node:test";
import { answer } from "pumphouse/testing";
import { handle } from "./handler.js";

test("a handler answers", async () => {
  assert.equal((await answer(handle, { body: "invalid" })).reason, "unacceptable");
  assert.equal((await answer(handle, { body: { id: 1 } })).published[0].body, '{"id":1}');
});
"#;

const CONFIG: &str = r#"
[tenants.acme.handlers.orders]
grants.tcp = [{ host = "cache.internal:6379", private = true }]
grants.publish.next = { embedded.queue = "next" }
grants.secrets.REDIS_URL.env = "REDIS_URL"
limits.deadline = "10m"
"#;

const CASES: [(&str, &str); 3] = [
    (
        "socket",
        "message.body = 'socket'\nexpect.outcome = 'ack'\n\
         expect.published = [{ destination = 'next', body = 'pong' }]",
    ),
    ("timer", "message.body = 'timer'\nexpect.outcome = 'ack'"),
    (
        "batch",
        "batch = [{ message.body = 'a', expect.outcome = 'ack' },\n\
         { message.body = 'invalid', expect.outcome = 'reject' }]",
    ),
];

fn a_case_passes_only_if_the_handler_has_worked() {
    let env = TestEnv::new(CONFIG);
    let pumphouse = |arguments: &[&str]| run(&mut env.pumphouse(arguments), "");
    let _ = pumphouse(&["new", "orders", "--lang", "js"]).ok();
    fs::write(env.path("orders/handler.js"), HANDLER).unwrap();
    fs::write(env.path("orders/handler.test.js"), UNIT_TEST).unwrap();
    let _ = run(Command::new("node").arg("--test").current_dir(env.path("orders")), "").ok();

    let _ = build_project(&env, &env.path("orders")).ok();
    fs::create_dir(env.path("test-cases")).unwrap();
    for (name, text) in CASES {
        fs::write(env.path(&format!("test-cases/{name}.toml")), text).unwrap();
    }
    let test = ["test", "--component", "handler.wasm"];
    let output = pumphouse(&test).stdout;
    for part in [
        "add `--server cache.internal:6379=HOST:PORT`",
        "the case has no value for REDIS_URL",
        "background work failed: TypeError",
        "no message has this error alone, but their batch failed (error): Error: a bug in batches",
        "0 passed, 3 failed",
    ] {
        assert!(output.contains(part), "{part} in {output}");
    }

    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = server.local_addr().unwrap().to_string();
    thread::spawn(move || {
        for mut client in server.incoming().map(Result::unwrap) {
            let _ = client.read_exact(&mut [0; 4]).and_then(|()| client.write_all(b"pong"));
        }
    });
    let _ = pumphouse(&[&test[..], &["socket", "--server", &address]].concat()).ok();

    let invoke = |body| pumphouse(&["invoke", "handler.wasm", "--body", body]);
    assert_eq!([invoke("timer").code, invoke("exit").code], [1, 1]);
    let stack = invoke("await").stdout;
    assert!(stack.contains("(handler.js:6)") && stack.contains("await (handler.js:19)"), "{stack}");
}
