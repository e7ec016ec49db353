//! Runs the host with a local emulator of SQS. This file is a module of `tests/e2e/tests/cloud`.
//!
//! On SQS, the native policy is the queue's redrive policy.

#[path = "../fixture/mod.rs"]
pub(crate) mod fixture;

use std::sync::LazyLock;

use pumphouse_e2e::script::{done, handler, hang_once, reject, reject_until_redriven};
use pumphouse_e2e::{Host, SmallDisk, TIMEOUT, get};
use pumphouse_test_brokers::sqs::SqsProxy;
use pumphouse_test_brokers::{Fauxqs, Network, raw, unique};
use serde_json::{Value, json};

use self::fixture::{REGION, connection_keys, redrive_policy, topic_arn};
use crate::common::{
    Broker, RECOVERY_TIMEOUT, assert_example_copies, block_on, example_orders, new_env,
    read_example, start_example, wait_for_example_orders,
};

pumphouse_e2e::tests! {
    a_kill_before_the_removal_repeats_dead_letters_but_not_deduplicated_calls,
    a_shutdown_with_failed_settlements_exits_with_1,
    the_example_works,
    equal_queue_names_on_two_servers_stay_apart,
    a_host_that_started_in_memory_asks_for_a_restart,
    the_status_names_a_missing_permission,
    the_status_shows_how_many_messages_wait,
    an_sns_notification_is_unwrapped_and_deduplicated_by_its_id,
    s_7_a_redrive_policy_is_monitored_and_a_small_destination_is_reported,
    a_redrive_decodes_with_the_corrected_envelope,
    d_3_forged_metadata_is_refused_although_the_file_names_no_native_policy,
    the_index_of_dead_letters_leaves_room_on_a_small_disk: namespaces,
    a_removal_without_an_answer_is_reported_as_unknown,
    d_7_a_publish_without_an_answer_is_reported_as_unknown,
    d_3_a_message_that_sqs_moved_goes_only_to_the_named_handler,
    // Runs alone.
    [a_shared_dead_letter_queue_is_checked_once],
}

pub(crate) static ENDPOINT: LazyLock<String> = LazyLock::new(|| block_on(fixture::fauxqs()));

pub(crate) struct Sqs {
    prefix: String,
    proxy: SqsProxy,
}

impl Broker for Sqs {
    const NAME: &str = "SQS";
    const SOURCES: &[&str] = &["standard", "fifo"];

    fn new() -> Self {
        Self { prefix: unique("test"), proxy: block_on(SqsProxy::start(&ENDPOINT)).unwrap() }
    }

    fn section(&self) -> String {
        format!("[sqs]\n{}\nprovision = \"create\"\n", connection_keys(&self.proxy.endpoint()))
    }

    fn subscription_keys(&self, source: &str) -> String {
        let queue = self.queue(source);
        format!("source.sqs.queue = \"{queue}\"\ndead_letter.sqs.queue = \"dead-{queue}\"")
    }

    fn queue(&self, source: &str) -> String {
        self.prefix.clone() + if source == "fifo" { ".fifo" } else { "" }
    }

    fn send(&self, source: &str, key: &str, body: &Value) -> String {
        send(&self.queue(source), key, body)
    }

    fn network(&self) -> &Network {
        self.proxy.network()
    }

    fn open_receives(&self) -> u64 {
        self.proxy.in_flight("ReceiveMessage")
    }

    fn stop_and_assert_empty(&self, host: Host) {
        for source in Self::SOURCES {
            host.wait_until(RECOVERY_TIMEOUT, "an empty queue", || depth(&self.queue(source)) == 0);
        }
        assert_eq!(host.stop(), 0);
    }
}

pub(crate) fn send(queue: &str, key: &str, body: &Value) -> String {
    let message = fixture::new_message(queue, key, &body.to_string());
    block_on(fixture::send(&ENDPOINT, queue, message))["MessageId"].as_str().unwrap().to_owned()
}

pub(crate) fn depth(queue: &str) -> u64 {
    block_on(raw::sqs_depth(&ENDPOINT, queue)).unwrap()
}

/// The metadata of the only dead letter in a queue.
fn metadata(queue: &str) -> Value {
    assert_eq!(depth(queue), 1, "{queue}");
    fixture::metadata_of(&block_on(fixture::read_one(&ENDPOINT, queue)))
}

/// If the host dies after it has sent a dead letter but before it has removed the original, the
/// next host sends another copy of the dead letter. A FIFO queue drops that copy (rule C-9).
///
/// If the host dies after it has marked a message as handled, the handler isn't called again (rule
/// S-5).
fn a_kill_before_the_removal_repeats_dead_letters_but_not_deduplicated_calls() {
    let sqs = Sqs::new();
    let env = sqs.env();
    env.configure(&sqs.config("10s", "deduplicate = {}"));
    let host = env.start();
    let removals = ["standard", "fifo"].map(|source| {
        let queue = sqs.queue(source);
        let is_for_queue =
            move |input: &Value| input["QueueUrl"].as_str().unwrap().ends_with(&queue);
        sqs.proxy.on("DeleteMessageBatch").when(is_for_queue).hang()
    });
    let handled = sqs.send("standard", "a", &done());
    let rejected = sqs.send("fifo", "a", &reject());
    host.wait_until(TIMEOUT, "both removals", || removals.iter().all(|rule| rule.count() > 0));
    host.wait_until_done(TIMEOUT, std::slice::from_ref(&handled));
    host.kill();
    sqs.proxy.clear_rules();

    let host = env.start();
    host.wait_for_metric("pumphouse_dedup_hits_total", &[], 1);
    sqs.stop_and_assert_empty(host);
    assert_eq!(env.delivery_counts(&handled), [0]);
    assert_eq!(sqs.proxy.count("SendMessage"), 2);
    assert_eq!(metadata(&format!("dead-{}", sqs.queue("fifo")))["originalMessageId"], rejected);
}

/// The log names the message and the broker's error.
fn a_shutdown_with_failed_settlements_exits_with_1() {
    let sqs = Sqs::new();
    let env = sqs.env();
    env.configure(&sqs.config("4m", ""));
    let host = env.start();
    let ids = [sqs.send("standard", "a", &hang_once())];
    host.wait_for_calls(&ids);
    sqs.proxy.on("ChangeMessageVisibilityBatch").error(403, "AccessDenied", "simulated");
    assert_eq!(host.stop(), 1);
    let lines = env.logs()[0].with_message("settlement failed; the message may be handled again");
    assert_eq!(lines[0].field("message_id"), ids[0]);
    assert!(lines[0].field("error").contains("AccessDenied"), "{lines:?}");
}

/// The endpoint, the region and the credentials come from the environment, as the example
/// describes.
fn the_example_works() {
    let mut env = new_env("", "");
    env.set_var("AWS_REGION", REGION);
    env.set_var("AWS_ENDPOINT_URL", &ENDPOINT);
    let host = start_example(&env, &read_example("sqs.toml"));
    let ids = example_orders().map(|(key, body)| send("orders", key, &body));
    wait_for_example_orders(&host, "orders");
    assert_eq!(host.stop(), 0);
    assert_example_copies(&ids, &metadata("orders-dead-letter"), &metadata("orders-invalid"));
    assert_eq!(depth("orders"), 0);
}

fn equal_queue_names_on_two_servers_stay_apart() {
    let (sqs, other_server) = (Sqs::new(), block_on(Fauxqs::start()).unwrap());
    let (queue, other) = (&sqs.prefix, other_server.endpoint());
    let dead = format!("dead-{queue}");
    let subscription = |name: &str, connection: &str| {
        format!(
            "[subscriptions.{name}]\nhandler = \"acme/work\"\nmax_deliveries = 1\n\
             source.sqs = {{ {connection} queue = \"{queue}\" }}\n\
             dead_letter.sqs = {{ {connection} queue = \"{dead}\" }}\n"
        )
    };
    let config = [
        sqs.section(),
        format!("[sqs.connections.other]\n{}\nprovision = \"create\"\n", connection_keys(&other)),
        handler("10s"),
        subscription("first", ""),
        subscription("second", "connection = \"other\","),
    ];
    let env = sqs.env();
    env.configure(&config.concat());
    let host = env.start();
    let depths = || [depth(&dead), block_on(raw::sqs_depth(&other, &dead)).unwrap()];

    let body = reject_until_redriven(&done());
    env.publish("second", &body);
    host.wait_until(TIMEOUT, "the rejection on the other server", || depths() == [0, 1]);
    send(queue, "", &body);
    host.wait_until(TIMEOUT, "both rejections", || {
        env.dead_letters(&["list", "--json"]).stdout.lines().count() == 2
    });
    assert_eq!(depths(), [1, 1]);

    let _ = env.dead_letters(&["redrive", "--all"]).ok();
    host.wait_until(TIMEOUT, "empty dead-letter queues", || depths() == [0, 0]);
    assert_eq!(host.stop(), 0);
}

fn an_sns_notification_is_unwrapped_and_deduplicated_by_its_id() {
    let sqs = Sqs::new();
    let env = sqs.env();
    env.configure(&sqs.config(
        "10s",
        "source.sqs.envelope = \"enveloped\"\ndeduplicate.key = \"header:snsMessageId\"",
    ));
    let host = env.start();
    let notification = json!({
        "Type": "Notification",
        "MessageId": "d3b07384-d9a0-4c9b-8a0e-6f4f2b1c0000",
        "TopicArn": topic_arn("topic"),
        "Message": done().to_string(),
        "Timestamp": "2026-01-01T00:00:00.000Z",
    });
    host.wait_until_done(TIMEOUT, &sqs.send_to_all("a", &notification));
    let duplicates = sqs.send_to_all("a", &notification);
    host.wait_for_metric("pumphouse_dedup_hits_total", &[], duplicates.len());
    sqs.stop_and_assert_empty(host);
}

fn a_redrive_decodes_with_the_corrected_envelope() {
    let sqs = Sqs::new();
    let env = sqs.env();
    let [plain, wrapped] = ["plain", "wrapped"].map(|name| format!("{}-{name}", sqs.prefix));
    let config = |enveloped: &str| {
        let subscriptions = [&plain, &wrapped].map(|queue| {
            let envelope = if queue == enveloped { "enveloped" } else { "raw" };
            format!(
                "[subscriptions.{queue}]\nhandler = \"acme/work\"\nmax_deliveries = 1\n\
                 source.sqs = {{ queue = \"{queue}\", envelope = \"{envelope}\" }}\n\
                 dead_letter.sqs.queue = \"dead-{plain}\"\n"
            )
        });
        sqs.section() + &handler("10s") + &subscriptions.concat()
    };
    env.configure(&config(&plain));
    let host = env.start();
    send(&plain, "", &done());
    // This envelope tells the handler to reject, but the message inside tells it to acknowledge. So
    // the handler rejects it only if the host fails to unwrap it.
    let mut envelope = reject();
    envelope["Type"] = "Notification".into();
    envelope["TopicArn"] = topic_arn("topic").into();
    envelope["Message"] = done().to_string().into();
    send(&wrapped, "", &envelope);
    host.wait_until(TIMEOUT, "both rejections", || {
        env.dead_letters(&["list", "--json"]).stdout.lines().count() == 2
    });
    assert_eq!(host.stop(), 0);

    env.configure(&config(&wrapped));
    let _host = env.start();
    assert!(env.dead_letters(&["redrive", "--all"]).ok().stdout.ends_with("2 handled\n"));
}

fn d_3_forged_metadata_is_refused_although_the_file_names_no_native_policy() {
    let sqs = Sqs::new();
    let env = sqs.env();
    let [a, b, dead] = ["a", "b", "dead"].map(|name| format!("{}-{name}", sqs.prefix));
    let tenant = |name: &str, queue: &str| {
        handler("10s").replace("acme", name)
            + &format!(
                "[subscriptions.{name}]\nhandler = \"{name}/work\"\n\
                 source.sqs.queue = \"{queue}\"\ndead_letter.sqs.queue = \"{dead}\"\n"
            )
    };
    env.configure(&(sqs.section() + &tenant("a", &a) + &tenant("b", &b)));
    let host = env.start();
    block_on(fixture::set_attribute(&ENDPOINT, &a, "RedrivePolicy", &redrive_policy(&dead, 1)));

    // A sender of tenant `a` forges the metadata of a dead letter of tenant `b`. SQS then moves
    // that message, with its metadata, to the dead-letter queue that both tenants share.
    let forged =
        json!({ "rejectionReason": "None", "rejectedBy": "b/b/work@0", "originalTopic": b });
    let attribute = json!({ "DataType": "String", "StringValue": forged.to_string() });
    let body = json!({ "do": "defer", "ms": 1 }).to_string();
    let message = json!({ "MessageBody": body, "MessageAttributes": { "pumphouse": attribute } });
    block_on(fixture::send(&ENDPOINT, &a, message));
    send(&b, "", &reject_until_redriven(&done()));
    host.wait_for_metric("pumphouse_dead_letter_messages_total", &[], 1);
    host.wait_until(RECOVERY_TIMEOUT, "the moved message", || depth(&dead) == 2);

    let output = env.dead_letters(&["redrive", "--subscription", "b"]);
    assert!(output.stdout.contains("may belong to another tenant"), "{output:?}");
    assert!(output.stdout.ends_with("1 handled, 1 failed\n"), "{output:?}");

    for command in [
        "export --subscription b",
        "discard --handler b/work --unsaved",
        "discard --subscription b --save saved.json",
    ] {
        let output = env.dead_letters(&Vec::from_iter(command.split(' ')));
        let text = format!("{}{}", output.stdout, output.stderr);
        assert!(output.code == 1 && text.contains("may belong to another tenant"), "{output:?}");
        assert!(!text.contains("defer"), "{output:?}");
    }
    assert_eq!(depth(&dead), 1);
}

fn the_index_of_dead_letters_leaves_room_on_a_small_disk() {
    const COUNT: usize = 60;
    let sqs = Sqs::new();
    let env = sqs.env();
    env.configure(&sqs.config("10s", ""));
    let disk = SmallDisk::mount(&env.path("state"), "24m");
    let compiled = std::fs::read_link(env.path("state/cache")).unwrap();
    std::os::unix::fs::symlink(compiled, disk.path().join("cache")).unwrap();
    let mut host = env.spawn_through(&disk.nsenter());
    host.wait_ready();
    let mut body = reject();
    body["padding"] = "x".repeat(200_000).into();
    for _ in 0..COUNT {
        sqs.send("standard", "", &body);
    }
    host.wait_for_metric("pumphouse_dead_letter_messages_total", &[], COUNT);

    assert_eq!(env.dead_letters(&["export", "--all"]).ok().stdout.lines().count(), COUNT);
    let index = std::fs::metadata(disk.path().join("dead-letters.db")).unwrap();
    assert!(index.len() < 8 << 20, "{index:?}");
    let output = env.dead_letters(&["discard", "--all", "--save", "saved.json"]).ok();
    assert!(output.stdout.ends_with(&format!("{COUNT} discarded\n")), "{output:?}");
}

fn a_removal_without_an_answer_is_reported_as_unknown() {
    let sqs = Sqs::new();
    let env = sqs.env();
    env.configure(&sqs.config("10s", ""));
    let host = env.start();
    let id = sqs.send("standard", "", &reject());
    host.wait_for_metric("pumphouse_dead_letter_messages_total", &[], 1);
    host.wait_until_settled(TIMEOUT);
    let _rule = sqs.proxy.on("DeleteMessageBatch").drop_after();
    let output = env.dead_letters(&["discard", &id, "--yes"]);
    assert!(output.code == 1 && output.stdout.contains("it is unknown whether"), "{output:?}");
    let output = env.dead_letters(&[]);
    assert!(!output.stderr.contains("but this host knows"), "{output:?}");
}

fn d_7_a_publish_without_an_answer_is_reported_as_unknown() {
    let sqs = Sqs::new();
    let env = sqs.env();
    env.configure(&sqs.config("10s", ""));
    let host = env.start();
    let id = sqs.send("standard", "", &reject_until_redriven(&done()));
    host.wait_for_metric("pumphouse_dead_letter_messages_total", &[], 1);

    let _rules = ["SendMessage", "SendMessageBatch"].map(|name| sqs.proxy.on(name).drop_after());
    let output = env.dead_letters(&["redrive", &id, "--via", "source"]);

    assert!(output.code == 1 && output.stdout.ends_with("1 unknown\n"), "{output:?}");
    host.wait_until(TIMEOUT, "the published message", || env.done_ids().len() == 1);
    assert_eq!(depth(&format!("dead-{}", sqs.queue("standard"))), 1);
}

fn d_3_a_message_that_sqs_moved_goes_only_to_the_named_handler() {
    let sqs = Sqs::new();
    let env = sqs.env();
    let (queue, dead) = (&sqs.prefix, format!("dead-{}", sqs.prefix));
    let config = format!(
        r#"
[tenants.acme.handlers]
a = {{ component = "{{guests}}/conformance.wasm", grants.settings.ROLE = "a" }}
b = {{ component = "{{guests}}/conformance.wasm", grants.settings.ROLE = "failing" }}

[subscriptions.s]
source.sqs.queue = "{queue}"
handlers = [{{ handler = "acme/a" }}, {{ handler = "acme/b" }}]
native = {{ max_receive_count = 1, dead_letter.queue = "{dead}" }}
"#
    );
    env.configure(&(sqs.section() + &config));
    let host = env.start();
    let defer = json!({ "do": "defer", "ms": 1 });
    send(queue, "", &json!({ "do": "by-role", "a": done(), "failing": defer, "fixed": done() }));
    host.wait_until(RECOVERY_TIMEOUT, "the moved message", || depth(&dead) == 1);
    host.kill();

    env.configure(&(sqs.section() + &config.replace("failing", "fixed")));
    let host = env.start();
    let refused = env.dead_letters(&["redrive", "--all", "--to", "s"]);
    assert!(refused.code == 1 && refused.stdout.contains("--to-handler"), "{refused:?}");

    let output = env.dead_letters(&["redrive", "--all", "--to", "s", "--to-handler", "b"]).ok();
    assert!(output.stdout.contains("handled by acme/b (new message id"), "{output:?}");
    host.wait_until(TIMEOUT, "one success of each handler", || env.done_ids().len() == 2);
    assert_eq!((env.calls().len(), depth(&dead)), (3, 0));
}

/// Many sources share one dead-letter queue. The host must check that queue once, not once for each
/// source. `env.start()` returns only when all subscriptions receive, so their requests are all
/// counted.
fn a_shared_dead_letter_queue_is_checked_once() {
    const SOURCES: u64 = 240;
    let sqs = Sqs::new();
    let mut config = sqs.section() + &handler("2s");
    for number in 0..SOURCES {
        config += &format!(
            "[subscriptions.s{number}]\nhandler = \"acme/work\"\n\
             source.sqs.queue = \"shared-{number}\"\ndead_letter.sqs.queue = \"shared-dead\"\n"
        );
    }
    let env = new_env("", &config);
    let host = env.start();

    let queues = SOURCES + 1;
    // Each queue is looked up, created, and looked up again. One more lookup is for the warnings
    // about the dead-letter queue.
    let lookups = || sqs.proxy.count("GetQueueUrl");
    host.wait_until(TIMEOUT, "the check of the dead-letter queue", || lookups() > 2 * queues);
    assert_eq!(lookups(), 2 * queues + 1);
    assert_eq!(sqs.proxy.count("CreateQueue"), queues);
    // This count isn't exact, because the host also requests the depth of the dead-letter queue
    // every few seconds. But checking that queue for each source would double the count.
    assert!(
        sqs.proxy.count("GetQueueAttributes") < queues + SOURCES / 2,
        "{:?}",
        sqs.proxy.counts()
    );
}

fn a_host_that_started_in_memory_asks_for_a_restart() {
    let in_memory = format!("[embedded]\nmode = \"memory\"\n{}", handler("30s"));
    let subscription = |broker| {
        format!("[subscriptions.a]\nhandler = \"acme/work\"\nsource.{broker}.queue = \"late\"\n")
    };
    let env = new_env("", &(in_memory.clone() + &subscription("embedded")));
    let host = env.start();

    let sqs = Sqs::new();
    env.configure(&(in_memory + &sqs.section() + &subscription("sqs")));
    host.wait_for_line(
        "state kept in memory, because the host started with only a broker in memory; restart it to use the disk",
    );
    let _ = host.kill();
}

fn the_status_names_a_missing_permission() {
    let sqs = Sqs::new();
    let env = sqs.env();
    let host = env.start();
    sqs.proxy.on("DeleteMessageBatch").error(403, "AccessDenied", "simulated");
    sqs.send("standard", "", &done());
    host.wait_until(TIMEOUT, "the problem", || {
        let status = host.status_of("subscriptions", "standard");
        let problem = status["problem"].as_str().unwrap_or_default();
        problem.contains("sqs:DeleteMessage") && status["handled"] == 0
    });
    let _ = host.kill();
}

fn the_status_shows_how_many_messages_wait() {
    let sqs = Sqs::new();
    let env = sqs.env();
    let host = env.start();
    sqs.send("standard", "", &json!({ "do": "defer", "ms": 600_000 }));
    host.wait_until(TIMEOUT, "the deferred message", || {
        let status = env.command("status", &["--json"]).ok().stdout;
        let status: Value = serde_json::from_str(&status).unwrap();
        let mut subscriptions = status["subscriptions"].as_array().unwrap().iter();
        subscriptions.any(|entry| entry["deferred"] == 1 && entry["waiting"] == 1)
    });
    let _ = host.kill();

    // A host also measures the queue's depth soon after its start, without being asked by
    // `pumphouse status`.
    let host = env.start();
    host.wait_until(TIMEOUT, "the measured depth", || {
        host.status_of("subscriptions", "standard")["waiting"] == 1
    });
    let hour = get(&(env.admin() + "/v1/activity")).unwrap().json();
    // Index 59 is the latest minute of the hour.
    assert_eq!(hour["total"]["waiting"][59], 1);
    let _ = host.kill();
}

/// The redrive policy isn't in the configuration, so the host must read it from SQS.
fn s_7_a_redrive_policy_is_monitored_and_a_small_destination_is_reported() {
    let sqs = Sqs::new();
    let (source, native) = (sqs.queue("standard"), unique("native"));
    for (queue, attributes) in [
        (&native, json!({})),
        (&source, json!({ "RedrivePolicy": redrive_policy(&native, 5) })),
        (&format!("dead-{source}"), json!({ "MaximumMessageSize": "1024" })),
    ] {
        block_on(fixture::create_queue(&ENDPOINT, queue, attributes));
    }
    send(&native, "", &done());

    let env = sqs.env();
    let rehearsal = env.command("check", &["--connect"]).ok().stdout;
    for text in ["up to 5 deliveries", &format!("then SQS {native}"), "takes smaller messages"] {
        assert!(rehearsal.contains(text), "{text}: {rehearsal}");
    }
    assert_eq!(sqs.proxy.count("ReceiveMessage") + sqs.proxy.count("CreateQueue"), 0);

    let host = env.start();
    host.wait_for_metric("pumphouse_dead_letter_depth", &[("destination", "native")], 1);
    host.wait_until(TIMEOUT, "the status", || {
        env.command("status", &[]).stdout.contains("takes smaller messages")
    });
    host.wait_until(TIMEOUT, "the warning", || host.log.text().contains("takes smaller messages"));
    let _ = host.kill();
}
