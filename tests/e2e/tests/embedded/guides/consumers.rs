//! Changes and builds the projects in `tests/consumers` as the guide for consumers says, and checks
//! the connections to Redis in each language. `switch_over.rs` follows the guide's later steps.
//!
//! Each handler counts a customer's orders, with TLS. Those of the guide also send a mail.

use std::fs;
use std::path::Path;

use pumphouse_e2e::{Host, TIMEOUT, TestEnv, guest, root};
use pumphouse_test_brokers::{Redis, Service};
use serde_json::json;
use tokio::runtime::Runtime;

use crate::support::common::header;
use crate::support::terminal::{Terminal, code_blocks, read_page};

pumphouse_e2e::tests! {
    a_consumer_with_pika_keeps_its_redis_and_mail: python,
    a_consumer_with_kafkajs_keeps_its_redis_and_mail: javascript,
    a_consumer_in_go_keeps_its_redis_and_mail: go,
    a_handler_in_rust_uses_redis: rust,
    a_handler_in_c_uses_redis: c,
}

const SUBSCRIPTION: &str = r#"
[subscriptions.orders]
source = { embedded.queue = "orders" }
handler = "acme/orders"
concurrency = 1
max_deliveries = 1
dead_letter = { embedded.queue = "failed" }
"#;

fn a_consumer_with_kafkajs_keeps_its_redis_and_mail() {
    follow_guide("javascript", "kafkajs", build_with_entry);
}

fn a_consumer_with_pika_keeps_its_redis_and_mail() {
    follow_guide("python", "pika", build_with_entry);
}

fn a_consumer_in_go_keeps_its_redis_and_mail() {
    follow_guide("go", "func main", |terminal| {
        terminal.follow(("console", &block_with("pumphouse sdk")));
        terminal.run("rm broker.go && pumphouse build", "…");
    });
}

fn a_handler_in_rust_uses_redis() {
    check_probe(&guest("sql"));
}

fn a_handler_in_c_uses_redis() {
    check_probe(&root().join("guests/target/languages/probe-c.wasm"));
}

/// The guide's first code block that contains this text.
fn block_with(text: &str) -> String {
    let page = read_page("docs/guides/consumers.md");
    let (_, block) = code_blocks(&page).find(|(_, block)| block.contains(text)).unwrap();
    block.to_owned()
}

fn build_with_entry(terminal: &mut Terminal<'_>) {
    terminal.follow(("console", &block_with("--entry").replace("(12.0MiB)", "…")));
}

fn follow_guide(language: &str, text_in_diff: &str, build: fn(&mut Terminal<'_>)) {
    let mut shop = Shop::start();
    let mut terminal = Terminal::new(&shop.env);
    let project = root().join("tests/consumers").join(language);
    terminal.run(&format!("cp -R {project:?} orders"), "");
    terminal.run("cd orders", "");
    terminal.follow(("diff", &block_with(text_in_diff)));
    build(&mut terminal);

    shop.check_connections("component = 'orders/orders.wasm'\n");

    let mails = shop.smtp.output().unwrap();
    let counts = mails.lines().filter_map(|line| line.strip_prefix("Subject: Order "));
    assert_eq!(Vec::from_iter(counts), ["1", "2", "3", "1"], "{mails}");
}

fn check_probe(component: &Path) {
    let mut shop = Shop::start();
    let port = shop.redis.tls_port();
    shop.check_connections(&format!(
        "component = {component:?}\nreuse_instances = true\n\
         grants.settings.REDIS_TLS_PORT = '{port}'\n"
    ));
}

struct Shop {
    runtime: Runtime,
    redis: Redis,
    smtp: Service,
    env: TestEnv,
}

impl Shop {
    fn start() -> Self {
        let runtime = Runtime::new().unwrap();
        let redis = runtime.block_on(Redis::start()).unwrap();
        let smtp = runtime.block_on(Service::start_smtp()).unwrap();

        let mut env = TestEnv::with_host("http.ca_file = 'ca.pem'", "");
        let authorities = [&redis.service, &smtp].map(|it| it.certificate_authority().unwrap());
        fs::write(env.path("ca.pem"), authorities.concat()).unwrap();
        env.set_var("REDIS_URL", &format!("rediss://localhost:{}", redis.tls_port()));
        env.set_var("SMTP_URL", &format!("smtp://localhost:{}", smtp.port()));
        Self { runtime, redis, smtp, env }
    }

    /// Each message has one delivery, so no call may fail because of an earlier failure or a restart.
    fn check_connections(&mut self, handler_keys: &str) {
        let address = format!("localhost:{}", self.redis.tls_port());
        let config = block_with("grants.tcp");
        let (handler, _) = config.split_once("[subscriptions.").unwrap();
        let handler =
            handler.replace("mail.internal:587", &format!("localhost:{}", self.smtp.port()));
        let without_redis = handler + handler_keys + SUBSCRIPTION;
        self.env.configure(&without_redis.replace("redis.internal:6379", &address));
        let host = self.env.spawn();
        // The host compiles at low priority, next to the builds of other tests.
        host.wait_until(10 * TIMEOUT, "a working host", || host.is_working());

        assert_eq!(self.order(&host, "ada").unwrap(), "1");
        let first = self.connections();
        assert_eq!(first.len(), 1);
        assert_eq!(self.order(&host, "ada").unwrap(), "2");
        assert_eq!(self.connections(), first, "the connection is reused");

        self.redis.run("SET orders:bob many").unwrap();
        let error = self.order(&host, "bob").unwrap_err();
        assert!(error.contains("not an integer"), "{error}");
        host.wait_until(TIMEOUT, "a close after the failure", || self.connections().is_empty());
        assert_eq!(self.order(&host, "ada").unwrap(), "3");

        self.runtime.block_on(self.redis.service.restart()).unwrap();
        assert_eq!(self.order(&host, "ada").unwrap(), "1");

        self.env.configure(&without_redis);
        host.wait_for_line("configuration reloaded");
        host.wait_until(TIMEOUT, "a close without the grant", || self.connections().is_empty());
        // ioredis only logs the error, and keeps trying.
        self.publish("ada");
        host.wait_until(TIMEOUT, "the line to add", || {
            let rule = format!(r#"host = \"{address}\""#);
            host.log.text().lines().any(|line| line.contains("grants.tcp") && line.contains(&rule))
        });
    }

    fn publish(&self, customer: &str) {
        self.env.publish("orders", &json!({ "customer": customer, "email": "to@example.com" }));
    }

    /// Returns the customer's count afterwards, or the error of the dead letter.
    fn order(&self, host: &Host, customer: &str) -> Result<String, String> {
        let handled = || host.status_of("subscriptions", "orders")["handled"].as_u64();
        let (handled_before, failed_before) = (handled(), self.env.peek("failed").len());
        self.publish(customer);

        host.wait_for(TIMEOUT, "an outcome", || {
            if handled() > handled_before {
                return Some(Ok(self.redis.run(&format!("GET orders:{customer}")).unwrap()));
            }
            let failed = self.env.peek("failed");
            Some(Err(header(failed.get(failed_before)?, "rejectionMessage").to_owned()))
        })
    }

    /// The ids of the handler's connections. The test's own have no TLS.
    fn connections(&self) -> Vec<String> {
        let server = format!(" laddr=127.0.0.1:{} ", self.redis.tls_port());
        let clients = self.redis.run("CLIENT LIST").unwrap();
        let clients = clients.lines().filter(|line| line.contains(&server));
        clients.map(|line| line.split(' ').next().unwrap().to_owned()).collect()
    }
}
