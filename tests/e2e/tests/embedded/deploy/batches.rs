//! Adds `batch` to a running subscription, and checks how that affects deployments,
//! `pumphouse tail` and redrives.

use pumphouse_e2e::script::{done, reject_until_redriven};
use pumphouse_e2e::{TIMEOUT, TestEnv, guest};
use serde_json::json;

use crate::watch::status::{assert_line, start_tail};

pumphouse_e2e::tests! {
    only_a_rollback_activates_a_version_that_takes_no_batches,
}

const CONFIG: &str = r#"
[tenants.acme.handlers.work]

[subscriptions.work]
source.embedded.queue = "work"
handler = "acme/work"
dead_letter.embedded.queue = "dead"
"#;

fn only_a_rollback_activates_a_version_that_takes_no_batches() {
    let env = TestEnv::new(CONFIG);
    let host = env.spawn();
    host.wait_until(TIMEOUT, "a ready host", || host.readiness() == 200);
    let deploy = |name| env.for_handler("work", &["deploy", guest(name).to_str().unwrap()]);
    let wait_for = |counter, expected: usize| {
        host.wait_until(TIMEOUT, counter, || {
            host.status_of("subscriptions", "work")[counter] == expected
        });
    };
    let _ = (deploy("bench").ok(), deploy("conformance").ok());

    env.configure(&format!("{CONFIG}batch = {{ size = 2, wait = '1m' }}"));
    host.wait_for_line("configuration reloaded");
    let refused = deploy("version_one");
    assert!(refused.code != 0 && refused.stderr.contains("remove `batch`"), "{refused:?}");

    let (mut tail, shown) = start_tail(&env, &host);
    let ids = env.publish_all("work", &[], &[done(), reject_until_redriven(&done())]);
    host.wait_until(TIMEOUT, "the tail", || shown().matches("batch of 2").count() == ids.len());
    assert_line(&shown(), &[&ids[0], "batch of 2 ack"]);
    assert_line(&shown(), &[&ids[1], "batch of 2 reject"]);

    // A redriven message gets a separate call. If it joined a batch, it would wait a minute for a
    // second message.
    assert!(env.dead_letters(&["redrive", &ids[1]]).ok().stdout.ends_with("1 handled\n"));
    assert_eq!(host.metrics().sum("pumphouse_batch_size_count", &[]), 1.0);

    let rollback = env.for_handler("work", &["rollback"]).ok();
    assert!(format!("{rollback:?}").contains("this version takes no batches"), "{rollback:?}");
    let handled = host.status_of("subscriptions", "work")["handled"].as_u64().unwrap() as usize;
    env.publish_all("work", &[], &[json!({}), json!({})]);
    wait_for("handled", handled + 2);
    host.wait_for_metric("pumphouse_failed_batches_total", &[], 1);

    assert_eq!(host.stop(), 0);
    tail.wait().unwrap();
}
