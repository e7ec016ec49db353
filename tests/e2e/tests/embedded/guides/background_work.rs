//! Checks what the guide to background work says about a call that fails with a connection.

use std::fs;

use pumphouse_e2e::{TIMEOUT, TestEnv, root};
use pumphouse_test_brokers::Redis;
use serde_json::json;
use tokio::runtime::Runtime;

use crate::support::terminal::Terminal;

pumphouse_e2e::tests! {
    ioredis_flushes_after_a_failed_call_and_neither_resends_nor_stalls: javascript,
}

const HANDLER: &str = r#"
import Redis from "ioredis";
import { ack, defer } from "pumphouse";

const redis = new Redis(process.env.REDIS_URL).on("error", () => {});
const buffer = [];
const flush = () => buffer.length > 0 && redis.rpush("flushed", ...buffer.splice(0));
setInterval(flush, 60_000);
process.on("SIGTERM", flush);

export async function handle(message) {
  if (message.text() === "fail") {
    redis.incr("attempts");
    return defer();
  }
  await redis.ping();
  buffer.push(message.text());
  return ack();
}
"#;

/// If each retry had to wait for a full last call, this many would exceed `TIMEOUT`.
const RETRIES_IN_OUTAGE: u32 = 15;

fn config(port: u16, max_deliveries: u32) -> String {
    format!(
        "[tenants.acme.handlers.orders]
        component = 'orders/orders.wasm'
        grants.settings.REDIS_URL = 'redis://127.0.0.1:{port}'
        grants.tcp = [{{ host = '127.0.0.1:{port}', private = true, max_connections = 1 }}]

        [subscriptions.orders]
        source.embedded.queue = 'orders'
        handler = 'acme/orders'
        max_deliveries = {max_deliveries}
        retry.backoff = '0s'
        dead_letter.embedded.queue = 'failed'"
    )
}

fn ioredis_flushes_after_a_failed_call_and_neither_resends_nor_stalls() {
    let runtime = Runtime::new().unwrap();
    let redis = runtime.block_on(Redis::start()).unwrap();
    let port = redis.service.port();
    let env = TestEnv::new(&config(port, 1));

    let mut terminal = Terminal::new(&env);
    terminal.run(&format!("cp -R {:?} orders", root().join("tests/consumers/javascript")), "");
    fs::write(env.path("orders/consumer.mjs"), HANDLER).unwrap();
    terminal.run("cd orders", "");
    terminal.run("pumphouse build --entry consumer.handle", "…");

    let host = env.spawn();
    // The host compiles at low priority, next to the builds of other tests.
    host.wait_until(10 * TIMEOUT, "a working host", || host.is_working());
    env.publish_all("orders", &["--key", "k"], &[json!("a"), json!("b"), json!("fail")]);
    host.wait_until(TIMEOUT, "the flush", || redis.run("LLEN flushed").unwrap() == "2");
    assert_eq!(redis.run("GET attempts").unwrap(), "1");
    assert!(host.log.with_message("background work failed").is_empty());

    drop(redis);
    env.configure(&config(port, RETRIES_IN_OUTAGE));
    host.wait_for_line("configuration reloaded");
    env.publish("orders", &json!("fail"));
    host.wait_until(TIMEOUT, "the last retry", || env.peek("failed").len() == 2);
}
