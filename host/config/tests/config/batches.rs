//! Tests how `batch` affects other keys, and which keys can't be combined with it.

use std::time::Duration;

use pumphouse_config::Code;
use pumphouse_contract::batch::BatchSettings;

use crate::common::{at_key, errors, parse_valid, warnings, with_subscription};

#[test]
fn the_default_concurrency_has_room_for_four_batches() {
    for (size, concurrency) in [(2, 16), (100, 400), (1_000, 4_000)] {
        let text = with_subscription(&format!("batch = {{ size = {size}, wait = '2s' }}"));
        let config = parse_valid(&text);
        let batch = Some(BatchSettings { size, wait: Duration::from_secs(2) });

        assert_eq!(
            (config.subscriptions[0].batch, config.subscriptions[0].concurrency),
            (batch, concurrency)
        );
        assert!(config.handlers["acme/orders"].needs_batches);
        assert_eq!(warnings(&text), []);
    }
}

#[test]
fn b_7_a_tenants_limit_counts_calls() {
    let text = with_subscription("batch.size = 100\n[tenants.acme.limits]\nconcurrency = 2");
    assert_eq!(parse_valid(&text).effective_concurrency(None)["orders"].max_messages, 200);
}

#[test]
fn a_batch_that_cannot_work_is_refused() {
    let valid = with_subscription("batch.size = 10\n");
    let second_handler = "[tenants.acme.handlers.audit]\ncomponent = 'audit.wasm'";
    let two_handlers =
        valid.replace("handler = \"acme/orders\"", "handlers = ['acme/orders', 'acme/audit']");

    for (text, key) in [
        (format!("{valid}concurrency = 9"), "concurrency"),
        (valid.replace("component", "lambda_trigger = 'sns'\ncomponent"), "batch"),
        (format!("{two_handlers}{second_handler}"), "batch"),
    ] {
        assert_eq!(errors(&text), at_key(key, Code::Contradiction), "{text}");
    }
}
