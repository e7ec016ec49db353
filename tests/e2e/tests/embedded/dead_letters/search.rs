//! Tests how a user finds one dead letter, sees why it died, and corrects it.

use std::fs;

use pumphouse_e2e::script::done;
use pumphouse_e2e::{TestEnv, request};
use serde_json::{Value, json};

use super::redrive::{DEAD_LETTER, poison};
use crate::support::common::work;

pumphouse_e2e::tests! {
    a_search_selects_for_lists_and_jobs_and_only_among_a_tenants_own,
    a_dead_letter_shows_its_stack_and_log_which_its_broker_never_gets,
    a_redrive_takes_the_body_of_an_edited_export,
}

fn order(number: u32) -> Value {
    json!({ "do": "reject", "text": "no stock", "order": format!("Ä-{number}") })
}

fn a_search_selects_for_lists_and_jobs_and_only_among_a_tenants_own() {
    let env = TestEnv::new(&(work("") + "[tenants.globex]"));
    let host = env.start();
    poison(&env, &host, &[order(7), order(70), order(71)]);

    let list = env.dead_letters(&["list", "--search", "ä-7 STOCK"]).ok().stdout;
    assert!(list.lines().count() == 2 && list.contains(r#""order":"Ä-7""#), "{list}");

    let address = |path: &str| env.admin() + path;
    for (tenant, total) in [("acme", 1), ("globex", 0)] {
        let token = address(&format!("/v1/tokens/{tenant}/ci"));
        let token = request("POST", &token, &env.token(), &json!({ "role": "read" })).json();
        let summary = address("/v1/dead-letters/summary?search=%C3%A4-70");
        let summary = request("GET", &summary, token["secret"].as_str().unwrap(), &Value::Null);
        assert_eq!(summary.json()["total"], total, "{tenant}");
    }

    // Without the index, the job must search the messages as it receives them.
    assert_eq!(host.stop(), 0);
    fs::remove_file(env.path("state/dead-letters.db")).unwrap();
    let _host = env.start();
    assert_eq!(env.dead_letters(&["discard", "--search", " ", "--unsaved"]).code, 64);
    let _ = env.dead_letters(&["discard", "--search", "ä-70", "--unsaved"]).ok();
    let left = env.dead_letters(&["list"]).ok().stdout;
    assert!(left.lines().count() == 3 && !left.contains("Ä-70"), "{left}");
}

fn a_dead_letter_shows_its_stack_and_log_which_its_broker_never_gets() {
    let env = TestEnv::new(&work(&format!("max_deliveries = 1\n{DEAD_LETTER}")));
    let host = env.start();
    let body = json!({ "do": "log", "text": "\u{1b}[2Jcharging", "then": "trap" });
    let ids = poison(&env, &host, &[body]);

    let shown = env.dead_letters(&["show", &ids[0]]).ok().stdout;
    let log = shown.split_once("\nlog  ").map(|(_, log)| log).unwrap_or_default();
    assert!(shown.contains("\nstack  ") && log.contains("[2Jcharging\n"), "{shown}");
    assert!(!shown.contains('\u{1b}'), "{shown}");

    let exported = env.dead_letters(&["export", &ids[0]]).ok().stdout;
    let copies = format!("{exported} {:?}", env.peek("dead"));
    assert!(copies.matches("rejectedBy").count() == 2 && !copies.contains("diagnosis"), "{copies}");
}

fn a_redrive_takes_the_body_of_an_edited_export() {
    let env = TestEnv::new(&work(""));
    let host = env.start();
    let ids = poison(&env, &host, &[order(1), order(2)]);
    let mut export: Value =
        serde_json::from_str(&env.dead_letters(&["export", &ids[0]]).ok().stdout).unwrap();
    let redrive = |id: &str, export: &Value| {
        fs::write(env.path("edited.json"), format!("\u{feff}{export:#}\r\n")).unwrap();
        env.dead_letters(&["redrive", id, "--with-body", "edited.json"])
    };

    export["body"] = done();
    assert!(redrive(&ids[0], &export).stderr.contains("with a string as its \"body\""));
    export["body"] = done().to_string().into();
    assert!(redrive(&ids[1], &export).stderr.contains("it is the dead letter"));
    let mut with_header = export.clone();
    with_header["headers"]["type"] = "order".into();
    assert!(redrive(&ids[0], &with_header).stderr.contains("can't change the headers"));

    let _ = redrive(&ids[0], &export).ok();
    assert_eq!(env.done_ids().len(), 1);
}
