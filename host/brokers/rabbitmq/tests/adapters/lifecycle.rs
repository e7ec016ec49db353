//! Runs the host with RabbitMQ. The test sends and reads with pika, a client for Python.

use std::sync::LazyLock;

use pumphouse_e2e::script::{done_after, handler};
use pumphouse_e2e::{Host, TIMEOUT};
use pumphouse_test_brokers::{Network, RabbitMq, TcpProxy, unique};
use serde_json::{Value, json};

use crate::common::{
    Broker, RECOVERY_TIMEOUT, assert_example_copies, block_on, example_orders, new_env,
    read_example, start_example, wait_for_example_orders,
};

pumphouse_e2e::tests! {
    c_17_a_message_that_kills_its_host_drops_no_neighbours,
    a_default_queue_gets_a_dead_letter_in_time_or_is_refused,
    c_12_the_store_gets_a_rejected_message_instead_of_the_queue_that_nobody_reads,
    c_12_the_store_takes_over_if_the_exchange_loses_its_queue,
    the_status_and_a_scan_say_that_policies_are_unverified,
    the_example_works,
}

static SERVER: LazyLock<RabbitMq> = LazyLock::new(|| block_on(RabbitMq::start()).unwrap());

pub(crate) struct Rabbitmq {
    prefix: String,
    proxy: TcpProxy,
}

impl Broker for Rabbitmq {
    const NAME: &str = "RabbitMQ";
    const SOURCES: &[&str] = &["classic", "quorum"];

    fn new() -> Self {
        Self {
            prefix: unique("test"),
            proxy: block_on(TcpProxy::start(&SERVER.address())).unwrap(),
        }
    }

    fn section(&self) -> String {
        format!("[rabbitmq]\naddresses = [\"{}\"]\nprovision = \"create\"\n", self.proxy.address())
    }

    fn subscription_keys(&self, source: &str) -> String {
        let name = self.queue(source);
        format!(
            "source.rabbitmq = {{ queue = \"{name}\", kind = \"{source}\", republish = true }}\n\
             dead_letter.rabbitmq.queue = \"{name}-dead\""
        )
    }

    fn queue(&self, source: &str) -> String {
        format!("{}-{source}", self.prefix)
    }

    fn send(&self, source: &str, _key: &str, body: &Value) -> String {
        send("", &self.queue(source), body)
    }

    fn network(&self) -> &Network {
        self.proxy.network()
    }

    /// RabbitMQ pushes messages, so there are no receive requests. This counts the consumers
    /// instead.
    fn open_receives(&self) -> u64 {
        let consumers = |source: &&str| {
            let declare = format!("channel.queue_declare('{}', passive=True)", self.queue(source));
            pika(&format!("print({declare}.method.consumer_count)")).parse::<u64>().unwrap()
        };
        Self::SOURCES.iter().map(consumers).sum()
    }

    fn stop_and_assert_empty(&self, host: Host) {
        for source in Self::SOURCES {
            host.wait_until(TIMEOUT, "an empty queue", || depth(&self.queue(source)) == 0);
        }
        assert_eq!(host.stop(), 0);
    }
}

impl Rabbitmq {
    /// Creates the queue of the subscription `quorum`, as another program would.
    fn create_queue(&self, arguments: &Value) -> String {
        block_on(SERVER.create_queue(&self.queue("quorum"), arguments)).unwrap();
        self.queue("quorum")
    }

    /// A configuration that has only the subscription `quorum`, with these additional keys.
    fn quorum_config(&self, keys: &str) -> String {
        let (section, source) = (self.section() + &handler("4m"), self.subscription_keys("quorum"));
        format!("{section}[subscriptions.quorum]\nhandler = \"acme/work\"\n{source}\n{keys}\n")
    }
}

fn pika(code: &str) -> String {
    block_on(SERVER.pika(code)).unwrap()
}

fn depth(queue: &str) -> u64 {
    block_on(SERVER.depth(queue)).unwrap()
}

/// Publishes a message with this routing key, and returns the message's id.
fn send(exchange: &str, key: &str, body: &Value) -> String {
    let (id, body) = (unique("m"), body.to_string());
    let properties = format!("pika.BasicProperties(message_id='{id}')");
    pika(&format!("channel.basic_publish('{exchange}', '{key}', {body:?}, {properties}, True)"));
    id
}

/// Removes a dead letter, and returns its headers.
fn take_headers(queue: &str) -> Value {
    let code = format!("print(json.dumps(channel.basic_get('{queue}', auto_ack=True)[1].headers))");
    serde_json::from_str(&pika(&code)).unwrap()
}

/// The test kills the host whenever it calls the handler with one particular message, the "killer".
/// Each kill also uses up a delivery of the other messages that the host had received (the
/// "neighbours"), and RabbitMQ must not drop those.
///
/// This is the hardest case: `max_deliveries` is the highest that the queue's delivery limit
/// allows, and the killer has no message id.
fn c_17_a_message_that_kills_its_host_drops_no_neighbours() {
    let rabbitmq = Rabbitmq::new();
    let queue = rabbitmq.create_queue(&json!({ "x-delivery-limit": 5 }));
    let env = new_env("", &rabbitmq.quorum_config("max_deliveries = 2\nnative.delivery_limit = 5"));

    let killer = json!({ "do": "log", "text": "killer", "then": done_after(600_000) }).to_string();
    pika(&format!("channel.basic_publish('', '{queue}', {killer:?})"));
    let neighbours = [(); 2].map(|()| send("", &queue, &done_after(2_000)));

    let killers_calls = || env.lines().iter().filter(|line| line.field("text") == "killer").count();
    let dead_letters = || depth(&format!("{queue}-dead"));
    let mut host = env.start();
    for kills in 0.. {
        host.wait_until(RECOVERY_TIMEOUT, "a call or a dead letter", || {
            killers_calls() > kills || dead_letters() > 0
        });
        if dead_letters() > 0 {
            break;
        }
        assert!(kills < 5, "the message keeps killing its host");
        host.kill();
        host = env.start();
    }

    // Search the logs of all hosts, because one of the killed hosts may have finished the
    // neighbours.
    host.wait_until(RECOVERY_TIMEOUT, "the neighbours", || {
        neighbours.iter().all(|id| env.done_ids().contains(id))
    });
    let description = take_headers(&format!("{queue}-dead"))["rejectionMessage"].to_string();
    assert!(description.contains("the host was killed during 3 earlier calls"), "{description}");
}

fn a_default_queue_gets_a_dead_letter_in_time_or_is_refused() {
    let rabbitmq = Rabbitmq::new();
    let queue = rabbitmq.create_queue(&json!({}));
    send("", &queue, &json!({ "do": "trap" }));

    let env = new_env("", &rabbitmq.quorum_config(""));
    let host = env.spawn();
    host.wait_until(TIMEOUT, "the refusal in the status", || {
        let problem = host.status_of("subscriptions", "quorum")["problem"].to_string();
        problem.contains("state its limit as `native.delivery_limit`")
    });

    let limit = "native.delivery_limit = 20";
    let config = rabbitmq.quorum_config(limit);
    let rehearsal = new_env("", &config).command("check", &["--connect"]);
    assert!(rehearsal.stdout.contains("set `max_deliveries` to at most 17"), "{rehearsal:#?}");

    env.configure(&format!("{config}max_deliveries = 17\nretry.backoff = \"0s\""));
    host.wait_for_metric("pumphouse_dead_letter_messages_total", &[], 1);
    assert_eq!(take_headers(&format!("{queue}-dead"))["deliveryCount"], "17");
}

fn c_12_the_store_gets_a_rejected_message_instead_of_the_queue_that_nobody_reads() {
    let rabbitmq = Rabbitmq::new();
    let config = rabbitmq.quorum_config("max_deliveries = 3\nretry.backoff = \"0s\"");
    let env = new_env("", &config.replace("dead_letter.", "# dead_letter."));
    let (host, queue) = (env.start(), rabbitmq.queue("quorum"));
    send("", &queue, &json!({ "do": "trap" }));

    host.wait_for_metric("pumphouse_dead_letter_depth", &[("subscription", "quorum")], 1);
    assert_eq!(env.dead_letters(&["export", "--all"]).ok().stdout.lines().count(), 1);
    assert_eq!(depth(&format!("{queue}.dropped")), 0);

    let check = env.command("check", &[]).ok().stdout;
    assert!(check.contains("unless the queue has a dead-letter exchange"), "{check}");
    let rehearsal = env.command("check", &["--connect"]).ok().stdout;
    assert!(rehearsal.contains("then the store in the state folder"), "{rehearsal}");
    assert!(!rehearsal.contains("unless"), "{rehearsal}");
    assert!(rehearsal.contains("0 messages wait; 1 consumer is connected"), "{rehearsal}");
}

fn c_12_the_store_takes_over_if_the_exchange_loses_its_queue() {
    let rabbitmq = Rabbitmq::new();
    let rejected = format!("{}-rejected", rabbitmq.prefix);
    block_on(SERVER.create_queue(&rejected, &json!({}))).unwrap();
    let queue = rabbitmq.create_queue(&json!({
        "x-queue-type": "quorum",
        "x-dead-letter-exchange": "",
        "x-dead-letter-routing-key": rejected,
    }));
    let config = rabbitmq.quorum_config("max_deliveries = 1");
    let env = new_env("", &config.replace("dead_letter.", "# dead_letter."));
    let host = env.start();
    send("", &queue, &json!({ "do": "trap" }));
    host.wait_until(TIMEOUT, "the first rejection", || depth(&rejected) == 1);

    pika(&format!("channel.queue_delete('{rejected}')"));
    host.wait_until(RECOVERY_TIMEOUT, "the check", || host.log.text().contains("must exist"));
    send("", &queue, &json!({ "do": "trap" }));
    let exported = || env.dead_letters(&["export", "--all"]).stdout.lines().count();
    host.wait_until(TIMEOUT, "the second rejection", || exported() == 1);
}

fn the_status_and_a_scan_say_that_policies_are_unverified() {
    let rabbitmq = Rabbitmq::new();
    let dead = format!("{}-dead", rabbitmq.queue("quorum"));
    block_on(SERVER.create_queue(&dead, &json!({ "x-queue-type": "classic" }))).unwrap();
    let warning = format!("warning: quorum: queue {dead}: a policy may let messages expire");
    let env = new_env("", &rabbitmq.quorum_config(""));
    let host = env.start();

    host.wait_until(TIMEOUT, "the warning", || {
        env.command("status", &[]).stdout.contains(&warning)
    });
    let scan = env.dead_letters(&["--scan"]);
    assert!(scan.stderr.starts_with(&warning), "{scan:?}");
}

fn the_example_works() {
    let mut env = new_env("", "");
    env.set_var("RABBITMQ_PASSWORD", "guest");
    let example = read_example("rabbitmq.toml").replace("127.0.0.1:5672", &SERVER.address());
    let host = start_example(&env, &example);

    for (subscription, exchange, key, queue) in
        [("quorum", "shop", "order.placed", "orders"), ("classic", "", "imports", "imports")]
    {
        let ids = example_orders().map(|(_, body)| send(exchange, key, &body));
        wait_for_example_orders(&host, subscription);
        let [dead_letter, invalid] =
            ["dead-letter", "invalid"].map(|name| take_headers(&format!("{queue}-{name}")));
        assert_example_copies(&ids, &dead_letter, &invalid);
    }
    assert_eq!(host.stop(), 0);
    for line in env.lines() {
        assert_ne!(line.field("level"), "ERROR", "{}", line.text);
    }
}
