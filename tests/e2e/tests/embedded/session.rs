//! Runs the terminal session in `docs/guides/dead-letters.md`.

use std::collections::HashMap;
use std::fs;

use pumphouse_e2e::{TIMEOUT, TestEnv, digest, guest, root, run};
use serde_json::json;

pumphouse_e2e::tests! {
    the_session_about_dead_letters_works,
}

const CONFIG: &str = r#"
[tenants.acme.handlers.billing]
component = "{here}/billing.wasm"

[subscriptions.billing]
source = { embedded.queue = "billing" }
handler = "acme/billing"
concurrency = 1
max_deliveries = 3
retry.backoff = "1ms"
dead_letter = { embedded.queue = "billing-dead-letter" }
"#;

fn the_session_about_dead_letters_works() {
    let env = TestEnv::new(CONFIG);
    env.deploy("billing.wasm", &guest("billing"));
    env.deploy("billing-fixed.wasm", &guest("bench"));
    let host = env.start();
    env.publish_all("billing", &["--header", "type=invoice"], &vec![json!({ "amount": 120 }); 42]);
    host.wait_for_metric("pumphouse_dead_letter_messages_total", &[], 42);

    let page = fs::read_to_string(root().join("docs/guides/dead-letters.md")).unwrap();
    let blocks = page.split("```console").skip(1).filter_map(|rest| rest.split("\n```").next());
    let mut ids = Ids::new();
    for step in blocks.flat_map(|block| block.split("\n$ ").skip(1)) {
        let (command, expected) = step.split_once('\n').unwrap_or((step, ""));
        let words = command.split(' ').map(|word| ids.get(word).map_or(word, String::as_str));
        match *Vec::from_iter(words) {
            ["cp", from, to] => {
                fs::copy(env.path(from), env.path(to)).unwrap();
                let version = digest(&env.path(from));
                host.wait_until(TIMEOUT, "the new version", || {
                    host.status_of("handlers", "acme/billing")["digest"] == version
                });
            }
            ["pumphouse", ref arguments @ .., ">", file] => {
                fs::write(env.path(file), run(&mut env.pumphouse(arguments), "").ok().stdout)
                    .unwrap();
            }
            ["pumphouse", ref arguments @ ..] => {
                let output = run(&mut env.pumphouse(arguments), "");
                let [expected, actual] =
                    [expected, &output.stdout].map(|it| Vec::from_iter(it.trim_end().lines()));
                assert!(
                    matches(&expected, &actual, &mut ids),
                    "{step}\n{}{}",
                    output.stdout,
                    output.stderr
                );
            }
            _ => panic!("unknown command {command}"),
        }
    }
    host.wait_for_metric("pumphouse_redrive_messages_total", &[("result", "handled")], 42);
    assert_eq!(host.status_of("subscriptions", "billing")["handled"], 42);
    assert!(env.peek("billing-dead-letter").is_empty());
}

/// The real ids and times, by those in the documentation.
pub(crate) type Ids = HashMap<String, String>;

/// Compares lines. `…` stands for any lines.
pub(crate) fn matches(expected: &[&str], actual: &[&str], ids: &mut Ids) -> bool {
    match (expected, actual) {
        ([], []) => true,
        (["…", rest @ ..], _) => {
            (0..=actual.len()).any(|skip| matches(rest, &actual[skip..], ids))
        }
        ([line, expected @ ..], [other, actual @ ..]) => {
            line_matches(line, other, ids) && matches(expected, actual, ids)
        }
        _ => false,
    }
}

fn line_matches(expected: &str, actual: &str, ids: &mut Ids) -> bool {
    let varies = |word: &str| {
        word.len() >= 12 && word.chars().all(|c| c.is_ascii_hexdigit() || "-:.TZ".contains(c))
    };
    let is_duration = |word: &str| word.ends_with('s') && word.starts_with(char::is_numeric);
    expected.split(' ').count() == actual.split(' ').count()
        && expected.split(' ').zip(actual.split(' ')).all(|(word, other)| match varies(word) {
            true => varies(other) && ids.entry(word.into()).or_insert(other.into()) == other,
            false => word == other || (is_duration(word) && is_duration(other)),
        })
}
