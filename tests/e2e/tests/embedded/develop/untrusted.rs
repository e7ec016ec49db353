//! Checks that the commands are safe to run in a stranger's project, and on messages from a hostile
//! sender.

use std::fs;
use std::os::unix::fs::symlink;

use pumphouse_e2e::script::{done, reject};
use pumphouse_e2e::{Host, TIMEOUT, TestEnv, get, post, run};
use serde_json::{Value, json};

use crate::support::common::work;

pumphouse_e2e::tests! {
    a_configuration_cannot_send_a_command_to_another_machine,
    a_build_refuses_links_among_its_intermediate_results,
    d_2_a_huge_ordering_key_is_short_in_a_list_and_whole_in_a_redrive,
    s_5_huge_keys_find_duplicates_without_filling_the_store,
    no_output_has_characters_that_control_a_terminal,
}

fn a_configuration_cannot_send_a_command_to_another_machine() {
    let env = TestEnv::new("");
    let config = r#"host.admin = { listen = "203.0.113.7:9180", token.env = "SOME_KEY" }"#;
    fs::write(env.config(), config).unwrap();

    for variable in ["SOME_KEY", "PUMPHOUSE_TOKEN"] {
        let refused = run(env.pumphouse(&["status"]).env(variable, "k".repeat(32)), "");
        assert!(refused.stderr.contains("isn't this machine"), "{refused:#?}");
    }
}

fn a_build_refuses_links_among_its_intermediate_results() {
    for (link, target) in [
        (".pumphouse", "outside"),
        (".pumphouse/sdk", "outside"),
        (".pumphouse/.gitignore", "outside/file"),
        (".pumphouse/sdk/build.py", "outside/missing"),
        (".pumphouse/files/stolen", "outside/file"),
    ] {
        let env = TestEnv::new("");
        let link = env.path("project").join(link);
        fs::create_dir_all(link.parent().unwrap()).unwrap();
        fs::create_dir(env.path("outside")).unwrap();
        fs::write(env.path("outside/file"), "private").unwrap();
        fs::write(env.path("project/handler.py"), "").unwrap();
        symlink(env.path(target), &link).unwrap();

        let refused = run(&mut env.pumphouse(&["build", "-C", "project"]), "");
        assert!(refused.stderr.contains("is a symbolic link"), "{link:?}: {refused:#?}");
        assert_eq!(fs::read_to_string(env.path("outside/file")).unwrap(), "private");
        assert_eq!(fs::read_dir(env.path("outside")).unwrap().count(), 1);
    }
}

/// Starts a host, and has its handler reject this message. The returned string is the dead letter's
/// id.
fn start_with_dead_letter(mut message: Value) -> (TestEnv, Host, String) {
    let env = TestEnv::new(&work(r#"dead_letter.embedded.queue = "dead""#));
    let host = env.start();
    message["body"] = reject().to_string().into();
    assert_eq!(post(&(env.admin() + "/v1/queues/work/messages"), &message).status, 201);

    let id = host.wait_for(TIMEOUT, "the dead letter", || {
        let page = get(&(env.admin() + "/v1/dead-letters"))?.json();
        page["entries"][0]["id"].as_str().map(str::to_owned)
    });
    (env, host, id)
}

fn key_in(json: &str) -> String {
    serde_json::from_str::<Value>(json).unwrap()["ordering_key"].as_str().unwrap().to_owned()
}

fn d_2_a_huge_ordering_key_is_short_in_a_list_and_whole_in_a_redrive() {
    let key = "k".repeat(200_000);
    let (env, host, id) = start_with_dead_letter(json!({ "ordering_key": key }));

    assert!(env.dead_letters(&["list", "--json"]).ok().stdout.len() < 2_000);
    assert!(key_in(&env.dead_letters(&["export", &id]).ok().stdout) == key);

    let _ = env.dead_letters(&["redrive", &id, "--via", "source"]).ok();
    let copy = host.wait_for(TIMEOUT, "the second rejection", || {
        env.peek("dead").into_iter().find(|copy| copy["headers"]["redriveCount"] == "1")
    });
    assert!(copy["ordering_key"] == key);
}

fn s_5_huge_keys_find_duplicates_without_filling_the_store() {
    let env = TestEnv::new(&work(r#"deduplicate = { key = "header:key", ttl = "1h" }"#));
    let host = env.start();
    for end in ["a", "b", "a"] {
        let headers = json!({ "key": "k".repeat(500_000) + end });
        let message = json!({ "headers": headers, "body": done().to_string() });
        assert_eq!(post(&(env.admin() + "/v1/queues/work/messages"), &message).status, 201);
    }
    host.wait_until(TIMEOUT, "an empty queue", || env.peek("work").is_empty());
    assert_eq!(host.stop(), 0);

    assert_eq!(env.done_ids().len(), 2);
    let log_bytes = fs::metadata(env.path("state/state.db-wal")).map_or(0, |file| file.len());
    assert!(fs::metadata(env.path("state/state.db")).unwrap().len() + log_bytes < 500_000);
}

fn no_output_has_characters_that_control_a_terminal() {
    let text = "\\\u{9b}2J\u{202e}\"\u{2028}é";
    let message = json!({ "ordering_key": text, "headers": { text: text } });
    let (env, _host, id) = start_with_dead_letter(message);
    let output = |arguments: &[&str]| env.dead_letters(arguments).ok().stdout;
    let file = |arguments: &[&str], name| {
        output(arguments);
        fs::read_to_string(env.path(name)).unwrap()
    };

    let others = [
        output(&["show", &id]),
        output(&["show", &id, "--json"]),
        env.command("peek", &["dead", "--json"]).ok().stdout,
        file(&["save-test", &id, "--name", "case"], "test-cases/case.toml"),
    ];
    let with_key = [
        output(&["list", "--json"]),
        output(&["export", &id]),
        file(&["discard", &id, "--save", "saved.json"], "saved.json"),
    ];

    for shown in others.iter().chain(&with_key) {
        assert!(shown.contains('é'), "{shown:?}");
        assert!(!shown.contains(['\u{9b}', '\u{202e}', '\u{2028}']), "{shown:?}");
    }
    assert_eq!(with_key.map(|json| key_in(&json)), [text; 3]);
}
