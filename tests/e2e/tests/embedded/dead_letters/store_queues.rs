//! Tests the dead letters of a subscription that has no `dead_letter`.

use pumphouse_e2e::script::{done, reject, reject_until_redriven};
use pumphouse_e2e::{TIMEOUT, TestEnv, get};
use serde_json::{Value, json};

use super::redrive::{DEAD_LETTER, poison};
use crate::support::common::work;

pumphouse_e2e::tests! {
    c_12_the_store_keeps_rejected_messages_through_a_crash_and_the_loss_of_the_index,
    dead_letters_in_the_store_stay_reachable_after_a_rename_and_a_new_destination,
    dead_letters_in_the_store_outlast_their_subscription_and_the_index,
    a_senders_headers_survive_an_export_and_a_publish,
    c_12_only_discard_discards,
}

fn summary(env: &TestEnv) -> Value {
    get(&format!("{}/v1/dead-letters/summary", env.admin())).unwrap().json()
}

fn remove_index(env: &TestEnv) {
    for suffix in ["", "-wal", "-shm"] {
        let _ = std::fs::remove_file(env.path(&format!("state/dead-letters.db{suffix}")));
    }
}

fn c_12_the_store_keeps_rejected_messages_through_a_crash_and_the_loss_of_the_index() {
    let env = TestEnv::new(&work(""));
    let check = env.command("check", &[]).ok().stdout;
    assert!(check.contains("rejected messages go to the store in the state folder"), "{check}");

    let host = env.start();
    poison(&env, &host, &[reject_until_redriven(&done()), reject()]);
    host.kill();
    remove_index(&env);

    let host = env.start();
    host.wait_for_metric("pumphouse_dead_letter_depth", &[("subscription", "work")], 2);
    let redrive = env.dead_letters(&["redrive", "--all"]);
    assert!(redrive.stdout.ends_with("1 handled, 1 failed\n"), "{redrive:#?}");
    assert_eq!(env.done_ids().len(), 1);

    let _ = env.dead_letters(&["discard", "--all", "--save", "saved.json", "--yes"]).ok();
    let saved = std::fs::read_to_string(env.path("saved.json")).unwrap();
    let saved: Value = serde_json::from_str(&saved).unwrap();
    assert_eq!(saved["body"], reject().to_string());
    assert_eq!(summary(&env)["destinations"][0]["depth"], 0);
}

fn dead_letters_in_the_store_stay_reachable_after_a_rename_and_a_new_destination() {
    let env = TestEnv::new(&work(""));
    let host = env.start();
    poison(&env, &host, &[reject_until_redriven(&done())]);
    assert_eq!(host.stop(), 0);

    env.configure(&work("").replace("subscriptions.work", "subscriptions.renamed"));
    let host = env.start();
    host.wait_for_metric("pumphouse_dead_letter_depth", &[("subscription", "renamed")], 1);
    assert_eq!(host.stop(), 0);

    env.configure(&work(DEAD_LETTER).replace("subscriptions.work", "subscriptions.renamed"));
    let _host = env.start();
    assert_eq!(summary(&env)["total"], 1);
    let _ = env.dead_letters(&["redrive", "--all", "--to", "renamed"]).ok();
    assert_eq!(env.done_ids().len(), 1);

    // The empty store no longer appears.
    let destinations = &summary(&env)["destinations"];
    assert_eq!(
        (&destinations[0]["name"], &destinations[1]),
        (&json!("embedded dead"), &json!(null))
    );
}

fn dead_letters_in_the_store_outlast_their_subscription_and_the_index() {
    let env = TestEnv::new(&work(""));
    let host = env.start();
    poison(&env, &host, &[reject()]);
    assert_eq!(host.stop(), 0);

    let other = work("").replace("acme", "globex").replace("subscriptions.work", "subscriptions.b");
    env.configure(&other);
    let host = env.start();
    let note = env.dead_letters(&[]).stderr;
    assert!(note.contains("add `[tenants.acme]`"), "{note}");
    assert_eq!(host.stop(), 0);

    remove_index(&env);
    env.configure(&format!("{other}\n[tenants.acme]"));
    let _host = env.start();
    let _ = env.dead_letters(&["discard", "--all", "--save", "saved.json", "--yes"]).ok();
    let saved = std::fs::read_to_string(env.path("saved.json")).unwrap();
    assert_eq!(serde_json::from_str::<Value>(&saved).unwrap()["body"], reject().to_string());
    assert_eq!(summary(&env)["total"], 0);
}

fn a_senders_headers_survive_an_export_and_a_publish() {
    let env = TestEnv::new(&work(""));
    let host = env.start();
    let headers = ["--header", "rejectedBy=Ann", "--header", "redriveCount=5"];
    env.publish_all("work", &headers, &[reject()]);
    host.wait_until(TIMEOUT, "the dead letter", || summary(&env)["total"] == 1);

    let exported = env.dead_letters(&["export", "--all"]).ok().stdout;
    std::fs::write(env.path("exported.json"), exported).unwrap();
    let _ = env.command("pause", &["work"]).ok();
    let _ = env.command("publish", &["work", "--message", "exported.json"]).ok();
    assert_eq!(env.peek("work")[0]["headers"], json!({ "rejectedBy": "Ann", "redriveCount": "5" }));
}

fn c_12_only_discard_discards() {
    let env = TestEnv::new(&work("dead_letter = \"discard\""));
    assert!(env.command("check", &[]).ok().stdout.contains("rejected messages are discarded"));

    let host = env.start();
    env.publish("work", &reject());
    host.wait_for_metric("pumphouse_discarded_messages_total", &[], 1);
    host.wait_until_settled(TIMEOUT);
    assert_eq!(summary(&env)["total"], 0);
}
