//! Tests `pumphouse logs`, which shows the log lines that the host stores for a handler.

use std::fs::{self, File};
use std::process::Stdio;

use pumphouse_e2e::{TIMEOUT, TestEnv, run};
use serde_json::{Value, json};

use crate::support::common::work;

pumphouse_e2e::tests! {
    a_reader_follows_lines_and_faults_until_its_token_is_revoked,
    a_line_can_be_read_as_soon_as_its_message_is_handled,
    dropped_lines_are_counted_and_a_stopping_host_writes_its_last_ones,
}

fn log(text: &str) -> Value {
    json!({ "do": "log", "text": text })
}

fn a_reader_follows_lines_and_faults_until_its_token_is_revoked() {
    let env = TestEnv::new(&work("max_deliveries = 1\ndead_letter.embedded.queue = 'dead'"));
    let host = env.start();
    let tokens =
        |arguments: &[&str]| run(env.pumphouse(&["tokens"]).args(arguments), "").ok().stdout;
    let token = tokens(&["create", "acme/reader", "--role", "read"]);

    let as_reader = |arguments: &[&str]| {
        let mut command = env.pumphouse(arguments);
        command.args(["--handler", "work"]);
        command.env("PUMPHOUSE_URL", env.admin()).env("PUMPHOUSE_TOKEN", token.trim());
        command
    };
    let refused = run(&mut as_reader(&["settings", "set", "A", "b"]), "");
    assert!(refused.stderr.contains("needs the role deploy"), "{refused:#?}");

    let output = env.path("followed");
    let mut follow = as_reader(&["logs", "--follow"]);
    follow.stderr(Stdio::null());
    let mut follower = follow.stdout(File::create(&output).unwrap()).spawn().unwrap();
    let wait_for = |line: &str| {
        host.wait_for(TIMEOUT, line, || {
            Some(fs::read_to_string(&output).unwrap()).filter(|text| text.contains(line))
        })
    };

    let id = env.publish("work", &log("first\x1b[2J\u{9b}\nforged"));
    wait_for(&format!("{id}  call: id={id}"));
    env.publish("work", &json!({ "do": "trap", "text": "on purpose" }));
    let text = wait_for("handler failed (trap): the handler panicked: trap: on purpose (at ");
    assert_eq!(text.matches(r"first\u{1b}[2J\u{9b}\nforged").count(), 1, "{text}");

    let since = |time| run(&mut as_reader(&["logs", "--since", time]), "").ok().stdout;
    let last = text.lines().find(|line| line.contains("handler failed")).unwrap();
    assert!(last.contains(host.wait_for_line("handler failed").field("level")), "{last}");
    let recent = since(last.split(' ').next().unwrap());
    assert!(recent.contains(last) && !recent.contains("forged"), "{recent}");
    assert!(since("1h").contains("forged"));

    tokens(&["revoke", "acme/reader"]);
    let status = host.wait_for(TIMEOUT, "the end", || follower.try_wait().unwrap());
    assert_eq!(status.code(), Some(1));
}

fn a_line_can_be_read_as_soon_as_its_message_is_handled() {
    let env = TestEnv::new(&work(""));
    let host = env.start();

    // Try three times, because a single line could be stored in time by chance.
    for text in ["first line", "second line", "third line"] {
        env.publish("work", &log(text));
        host.wait_until(TIMEOUT, "an empty queue", || env.peek("work").is_empty());
        let output = env.for_handler("work", &["logs"]).ok();
        assert!(output.stdout.contains(text), "{output:#?}");
    }
}

fn dropped_lines_are_counted_and_a_stopping_host_writes_its_last_ones() {
    let env = TestEnv::new(&work("").replace("limits = {", "limits = { log_rate = '1KiB',"));
    let host = env.start();

    // Each of the 40 calls logs two lines. The limit allows only about seven long lines. The stored
    // lines and the counts of dropped lines must add up to 80.
    env.publish_all("work", &[], &vec![log(&"x".repeat(4_000)); 40]);
    host.wait_until(TIMEOUT, "an empty queue", || env.peek("work").is_empty());
    assert_eq!(host.stop(), 0);

    let _host = env.start();
    let output = env.for_handler("work", &["logs", "--json"]).ok();
    let lines = output.stdout.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let dropped: Vec<Option<u64>> = lines.map(|line| line["dropped"].as_u64()).collect();
    assert!(dropped.iter().any(Option::is_some), "{output:#?}");
    assert_eq!(dropped.iter().map(|count| count.unwrap_or(1)).sum::<u64>(), 80);
}
