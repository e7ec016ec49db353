//! Checks the commands and their exit codes, which `docs/reference/admin-api.md` lists.

use pumphouse_e2e::script::{done, reject};
use pumphouse_e2e::{TIMEOUT, TestEnv, guest, run};
use serde_json::{Value, json};

use crate::support::common::{header, work};

pumphouse_e2e::tests! {
    an_invalid_command_line_exits_with_64,
    an_invalid_configuration_exits_with_78_and_a_failure_with_1,
    help_version_and_completions_succeed,
    invoke_succeeds_for_an_outcome_and_fails_for_a_fault,
    publish_and_peek_reach_the_running_host,
    publish_sends_what_was_written_up_to_the_size_limit,
    many_lines_keep_their_order_through_publish_and_export,
    a_dead_letter_can_be_invoked_and_published_again,
}

fn setup() -> TestEnv {
    TestEnv::new(&work("dead_letter = { embedded.queue = \"dead\" }\nmax_deliveries = 1"))
}

fn an_invalid_command_line_exits_with_64() {
    let env = setup();
    for arguments in [
        &["rum"][..],
        &["run", "a.toml"],
        &["logs", "--since", "5"],
        &["publish"],
        &["status", "--url", "localhost"],
        &["check", "--jsno"],
        &["invoke", "a.wasm", "m.json", "--deadline", "300"],
        &["invoke", "a.wasm", "m.json", "--memory", "64"],
        &["invoke", "a.wasm"],
        &[],
    ] {
        let output = run(&mut env.pumphouse(arguments), "");
        assert_eq!(output.code, 64, "{arguments:?}: {output:#?}");
        assert!(
            !output.stderr.is_empty() && output.stdout.is_empty(),
            "{arguments:?}: {output:#?}"
        );
    }
}

fn an_invalid_configuration_exits_with_78_and_a_failure_with_1() {
    let env = setup();
    for (name, extra) in
        [("publish", &["work", "--body", "x"][..]), ("peek", &["work"]), ("status", &[])]
    {
        let output = env.command(name, extra);
        assert_eq!(output.code, 1, "{name}: {output:#?}");
        assert!(output.stderr.contains("no host answers at"), "{name}: {output:#?}");
    }
    env.configure("[subscriptions.work]\nsource = 1\n");
    for (name, extra) in [
        ("run", &[][..]),
        ("check", &[]),
        ("publish", &["work", "--body", "x"]),
        ("peek", &["work"]),
        ("status", &[]),
    ] {
        assert_eq!(env.command(name, extra).code, 78, "{name}");
    }
    let output = run(&mut env.pumphouse(&["run", "-c", "nowhere.toml"]), "");
    assert_eq!(output.code, 78, "{output:#?}");
    assert!(output.stderr.contains("nowhere.toml"), "{output:#?}");
}

fn help_version_and_completions_succeed() {
    let env = setup();
    let help = run(&mut env.pumphouse(&["--help"]), "").ok().stdout;
    for command in ["run", "check", "invoke", "publish", "new", "version", "completions"] {
        assert!(help.contains(command), "{command} in {help}");
    }
    let version = run(&mut env.pumphouse(&["--version"]), "").ok().stdout;
    assert!(version.contains("pumphouse:handler@1.0.0"), "{version}");
    assert_eq!(version.contains("sqs"), cfg!(feature = "cloud"), "{version}");
    for shell in ["bash", "zsh", "fish"] {
        let text = run(&mut env.pumphouse(&["completions", shell]), "").ok().stdout;
        assert!(text.contains("pumphouse"), "{shell}");
    }
}

fn invoke_succeeds_for_an_outcome_and_fails_for_a_fault() {
    let env = setup();
    let component = guest("conformance");
    let component = component.to_str().unwrap();
    let invoke = |message: &Value, extra: &[&str]| {
        let arguments = [&["invoke", component, "-", "--json"], extra].concat();
        run(&mut env.pumphouse(&arguments), &message.to_string())
    };
    let rejecting = json!({ "do": "reject", "reason": "unacceptable", "text": "no" }).to_string();
    let output = invoke(&json!({ "body": rejecting, "delivery_count": 4 }), &[]).ok();
    assert!(output.stdout.contains("unacceptable"), "{output:#?}");
    assert!(output.stderr.contains("count=4"), "{output:#?}");
    let output = invoke(&json!({ "body": "{\"do\":\"trap\",\"text\":\"why\"}" }), &[]);
    assert_eq!(output.code, 1, "{output:#?}");
    assert!(output.stdout.contains("trap") && output.stdout.contains("trap: why"), "{output:#?}");
    let output = invoke(&json!({ "body": "{\"do\":\"loop\"}" }), &["--deadline", "300ms"]);
    assert_eq!(output.code, 1, "{output:#?}");
    assert!(output.stdout.contains("deadline"), "{output:#?}");
    let output = invoke(&json!({ "boddy": "" }), &[]);
    assert_eq!(output.code, 1, "{output:#?}");
    assert!(output.stderr.contains("boddy"), "{output:#?}");
}

fn publish_and_peek_reach_the_running_host() {
    let env = setup();
    let host = env.start();
    let output = env.command("publish", &["work", "--body", "hello", "--count", "3"]).ok();
    assert_eq!(output.stdout.trim(), "published 3 messages to the queue work");
    host.wait_until(TIMEOUT, "three calls", || host.log.calls().len() == 3);
    std::fs::write(env.path("body.bin"), [0xff, 0x00, 0xfe]).unwrap();
    let _ = env.command("publish", &["work", "--file", "body.bin"]).ok();
    let reject = json!({ "do": "reject", "text": "no" }).to_string();
    let extra = [
        "work",
        "--body",
        &reject,
        "--header",
        "kind=late",
        "--content-type",
        "application/json",
        "--key",
        "k",
    ];
    let _ = env.command("publish", &extra).ok();
    let copy = host.wait_for(TIMEOUT, "the copy", || env.peek("dead").pop());
    let find = |queue| env.command("peek", &[queue, "--id", copy["id"].as_str().unwrap()]).code;
    assert_eq!((find("dead"), find("work")), (0, 1));
    assert_eq!(header(&copy, "kind"), "late");
    assert_eq!(header(&copy, "rejectionMessage"), "no");
    assert_eq!(header(&copy, "originalTopic"), "work");
    assert_eq!(header(&copy, "deliveryCount"), "1");
    assert_eq!(
        (&copy["content_type"], &copy["ordering_key"]),
        (&json!("application/json"), &json!("k"))
    );
    assert_eq!(copy["body"], reject.as_str());
    let printed = env.command("peek", &["dead"]).ok().stdout;
    assert!(!printed.contains("delivered 0"), "{printed}");
    assert!(
        printed.contains("rejectionReason: None") && printed.ends_with("1 shown\n"),
        "{printed}"
    );
    // `publish` refuses headers that are reserved for the metadata of dead letters (rule C-7).
    let output =
        env.command("publish", &["work", "--body", "x", "--header", "rejectionReason=None"]);
    assert_eq!(output.code, 1, "{output:#?}");
    assert!(output.stderr.contains("rejectionReason"), "{output:#?}");
    let output = env.command("publish", &["wrok", "--body", "x"]);
    assert_eq!(output.code, 1, "{output:#?}");
    assert!(output.stderr.contains("work"), "the error lists the subscriptions: {output:#?}");
    assert_eq!(env.command("peek", &["nowhere"]).code, 1);
    let id = env.publish("work", &done());
    host.wait_until_done(TIMEOUT, &[id]);
    let status = env.command("status", &[]).ok().stdout;
    assert!(status.lines().any(|line| line.starts_with("work ") && line.contains("running")));
    assert!(status.lines().any(|line| line.starts_with("acme/work ")), "{status}");
    assert_eq!(host.stop(), 0);
}

/// There are more than fit into one request, in either direction.
fn many_lines_keep_their_order_through_publish_and_export() {
    let env = TestEnv::new(&work("concurrency = 1"));
    let host = env.start();
    let ids = env.publish_all("work", &[], &vec![reject(); 520]);
    host.wait_for_calls(&ids);
    assert_eq!(Vec::from_iter(env.calls().into_iter().map(|call| call.id)), ids);
    host.wait_until_settled(TIMEOUT);

    let exported = env.dead_letters(&["export", "--all"]).ok().stdout;
    let messages = exported.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let mut originals =
        Vec::from_iter(messages.map(|it| header(&it, "originalMessageId").to_owned()));
    originals.sort();
    assert_eq!(originals, ids);

    // The lines before a bad one are published, and no later one.
    let mut publish = env.pumphouse(&["publish", "work", "--lines", "--config"]);
    let output = run(publish.arg(env.config()), &format!("a\nb\n{}\nc\n", "x".repeat(5 << 20)));
    assert!(output.stderr.contains("publishing failed after 2 messages"), "{output:#?}");
    assert_eq!(host.stop(), 0);
}

fn publish_sends_what_was_written_up_to_the_size_limit() {
    // Without its component, the subscription leaves the messages in the queue.
    let mut env = TestEnv::new(&work("").replace("conformance.wasm", "missing.wasm"));
    for (name, value) in [("HTTP_PROXY", "http://127.0.0.1:9"), ("NO_PROXY", ""), ("no_proxy", "")]
    {
        env.set_var(name, value);
    }
    let publish = |size| {
        std::fs::write(env.path("body"), vec![0; size]).unwrap();
        env.command("publish", &["work", "--file", "body"])
    };
    let error = publish((4 << 20) + 1).stderr;
    assert!(error.contains("has 4194305 bytes; the limit is 4MiB"), "{error}");
    let host = env.spawn();
    host.wait_for_line("pumphouse started");
    let _ = env.command("publish", &["work", "--body", "- item", "--key", "-1"]).ok();
    let message = env.peek("work").remove(0);
    assert_eq!((&message["body"], &message["ordering_key"]), (&json!("- item"), &json!("-1")));
    let _ = publish(4 << 20).ok();
    assert_eq!(host.stop(), 0);
}

fn a_dead_letter_can_be_invoked_and_published_again() {
    let env =
        TestEnv::new(&work("dead_letter.embedded.queue = \"dead\"").replace("\"2s\"", "\"30s\""));
    let host = env.start();
    let steps = json!([{ "do": "defer", "ms": 1 }, { "do": "reject", "text": "no" }]);
    let body = json!({ "do": "report", "then": { "do": "sequence", "steps": steps } }).to_string();
    let published =
        env.command("publish", &["work", "--body", &body, "--header", "a=b", "--json"]).ok();
    host.wait_until(TIMEOUT, "the copy", || env.peek("dead").len() == 1);
    let dead = env.command("peek", &["dead", "--json"]).ok().stdout;
    let component = guest("conformance");
    let invoke = |extra: &[&str], input: &str| {
        run(env.pumphouse(&["invoke"]).arg(&component).args(extra), input).ok()
    };

    let output = invoke(&["-"], &(published.stdout.clone() + &dead));
    let id = published.published_ids().remove(0);
    assert_eq!(
        output.stdout,
        format!("message {id}\ndefer, retry in 1ms\nmessage {id}\nreject (none): no\n")
    );
    let seen: Value = serde_json::from_str(output.stderr.lines().last().unwrap()).unwrap();
    assert_eq!(
        json!([seen["count"], seen["source"], seen["headers"]]),
        json!([1, "work", [["a", "b"]]])
    );
    let seen = invoke(&["-", "--keep-rejection"], &dead).stderr;
    assert!(seen.contains("count=2") && seen.contains("rejectionReason"), "{seen}");
    // The configuration has two handlers, and neither uses `fixed.wasm`. So `invoke` takes the
    // grants of the handler that the dead letter names.
    std::fs::copy(&component, env.path("fixed.wasm")).unwrap();
    let other = "[tenants.other.handlers.other]\ncomponent = \"other.wasm\"\n";
    let config = std::fs::read_to_string(env.config()).unwrap();
    std::fs::write(env.path("two.toml"), config + other).unwrap();
    let fixed = |extra: &[&str]| {
        run(env.pumphouse(&["invoke", "fixed.wasm", "--config", "two.toml"]).args(extra), &dead)
    };
    assert!(fixed(&["-"]).ok().stderr.contains("using the grants of acme/work"));
    assert!(fixed(&["--body", "x"]).stderr.contains("--handler with one of: acme/work, other"));
    let _ = fixed(&["--body", "x", "--handler", "acme/work"]).ok();

    let output = invoke(&["--body", "-5"], "");
    assert!(output.stdout == "ack\n" && output.stderr.contains("bytes=2"), "{output:#?}");

    let _ = run(&mut env.pumphouse(&["publish", "work", "--message", "-"]), &dead).ok();
    let copy = host.wait_for(TIMEOUT, "the second copy", || env.peek("dead").get(1).cloned());
    assert_eq!((header(&copy, "a"), &copy["body"]), ("b", &json!(body)));
    assert_eq!(host.stop(), 0);
}
