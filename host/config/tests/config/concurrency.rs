//! The limits that keep a subscription from reaching its `concurrency`.

use pumphouse_config::Code;

use crate::common::{diagnostics, parse_valid, warnings, with_subscription};

const SUBSCRIPTION: &str = "subscriptions.orders.concurrency";
const HANDLER: &str = "tenants.acme.handlers.orders.limits.concurrency";
const TENANT: &str = "tenants.acme.limits.concurrency";
const HOST: &str = "host.max_instances";

/// A configuration that sets each of these keys to its value.
fn with(values: &[(&str, usize)]) -> String {
    let lines = values.iter().map(|(key, value)| match key.rsplit_once('.') {
        Some((table, name)) if *key != SUBSCRIPTION => format!("[{table}]\n{name} = {value}\n"),
        _ => format!("concurrency = {value}\n"),
    });
    with_subscription(&lines.collect::<String>())
}

#[test]
fn the_lowest_limit_applies_and_each_lower_one_gets_a_warning() {
    // The tenant's default limit is three quarters of `host.max_instances`, which is 512 by default.
    // So it is 384. The default limit never exceeds 1,125, even with 2,000 instances.
    for (values, max_messages, limited_by, warned) in [
        (&[][..], 384, Some(TENANT), &[][..]),
        (&[(SUBSCRIPTION, 128)], 128, None, &[]),
        (&[(SUBSCRIPTION, 400), (TENANT, 400)], 400, None, &[]),
        (&[(SUBSCRIPTION, 400)], 384, Some(TENANT), &[SUBSCRIPTION]),
        (&[(SUBSCRIPTION, 2_000), (HOST, 2_000)], 1_125, Some(TENANT), &[SUBSCRIPTION]),
        (&[(SUBSCRIPTION, 400), (TENANT, 50)], 50, Some(TENANT), &[TENANT]),
        (&[(SUBSCRIPTION, 400), (TENANT, 400), (HOST, 64)], 64, Some(HOST), &[HOST]),
        (&[(SUBSCRIPTION, 400), (HANDLER, 8), (TENANT, 50)], 8, Some(HANDLER), &[HANDLER, TENANT]),
        (&[(TENANT, 4)], 4, Some(TENANT), &[]),
    ] {
        let text = with(values);
        let effective = &parse_valid(&text).effective_concurrency(None)["orders"];
        assert_eq!(effective.max_messages, max_messages, "{text}");
        assert_eq!(effective.limited_by.as_deref(), limited_by, "{text}");

        let expected = warned.iter().map(|key| ((*key).to_owned(), Code::Concurrency));
        assert_eq!(warnings(&text), expected.collect::<Vec<_>>(), "{text}");
    }
}

#[test]
fn only_a_subscription_without_concurrency_and_batch_finds_its_own() {
    for (keys, finds) in [("", true), ("concurrency = 16", false), ("batch.size = 2", false)] {
        let config = parse_valid(&with_subscription(keys));
        assert_eq!(config.subscriptions[0].finds_concurrency, finds, "{keys}");
    }
}

#[test]
fn growing_leaves_the_other_subscriptions_their_calls_of_each_limit() {
    let spare = |others: usize, keys: &str, limit: &str| {
        let other = |n| {
            format!(
                "[subscriptions.s{n}]\nsource.embedded.queue = 'q{n}'\nhandler = 'acme/orders'\n"
            )
        };
        let text = with_subscription(&(String::from_iter((0..others).map(other)) + keys));
        parse_valid(&text).spare_calls()[&("acme".to_owned(), limit.to_owned())]
    };

    assert_eq!(spare(1, "", TENANT), 384 - 16 - 16);
    assert_eq!(spare(40, "", TENANT), (384 - 16) / 4);
    assert_eq!(spare(1, "concurrency = 368", TENANT), 0);
    assert_eq!(spare(1, "[host]\nisolation = 'none'", TENANT), 128 - 16 - 16);
    assert_eq!(spare(1, "[tenants.acme.handlers.orders.limits]\nconcurrency = 48", HANDLER), 16);
}

#[test]
fn a_handlers_connections_limit_its_calls() {
    const GRANT: &str = "[tenants.acme.handlers.orders.grants.database]\nurl.env = 'URL'\n";
    const CONNECTIONS: &str = "tenants.acme.handlers.orders.grants.database.max_connections";

    for (subscription, grant, max_messages, limited_by, warned) in [
        ("", "", 10, Some(CONNECTIONS), None),
        ("concurrency = 16", "max_connections = 16", 16, None, None),
        ("concurrency = 32", "", 10, Some(CONNECTIONS), Some(SUBSCRIPTION)),
        ("concurrency = 32", "max_connections = 20", 20, Some(CONNECTIONS), Some(CONNECTIONS)),
    ] {
        let text = with_subscription(&format!("{subscription}\n{GRANT}{grant}\n"));
        let effective = &parse_valid(&text).effective_concurrency(None)["orders"];
        assert_eq!(
            (effective.max_messages, effective.limited_by.as_deref()),
            (max_messages, limited_by)
        );

        let expected = warned.map(|key| (key.to_owned(), Code::Concurrency));
        assert_eq!(warnings(&text), Vec::from_iter(expected), "{text}");
    }
}

#[test]
fn the_smallest_tcp_rule_limits_a_handlers_calls() {
    const KEY: &str = "tenants.acme.handlers.orders.grants.tcp[1].max_connections";
    let text = with_subscription(
        "concurrency = 32\n[tenants.acme.handlers.orders.grants]\n\
         tcp = [{ host = 'example.com:1' }, { host = 'example.com:2', max_connections = 2 }]\n",
    );

    let effective = &parse_valid(&text).effective_concurrency(None)["orders"];
    assert_eq!((effective.max_messages, effective.limited_by.as_deref()), (2, Some(KEY)));
    assert_eq!(warnings(&text), [(KEY.to_owned(), Code::Concurrency)]);
}

#[test]
fn the_warning_names_a_key_that_the_file_does_not_have() {
    let report = diagnostics(&with(&[(SUBSCRIPTION, 400)]));
    let expected = format!("`{TENANT}` is 384 by default; set it to 400");
    assert!(report.iter().any(|warning| warning.message.contains(&expected)), "{report}");
}

#[test]
fn an_invalid_number_gets_no_warning() {
    assert_eq!(warnings(&with(&[(SUBSCRIPTION, 400), (TENANT, 0)])), []);
    assert_eq!(warnings(&with(&[(SUBSCRIPTION, 0), (TENANT, 4)])), []);
}
