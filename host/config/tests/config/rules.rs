//! Tests the checks that involve several keys or a whole configuration.
//! `docs/how-it-works/rules.md` defines the rules whose codes appear here, such as F-5 and C-15.

use pumphouse_config::Code;
use pumphouse_contract::Rule;

use crate::common::{at_key, errors, warnings, with_subscription};

#[test]
fn a_deadline_far_beyond_the_shutdown_timeout_gets_a_warning() {
    let with = |deadline: &str, timeout: &str| {
        warnings(&with_subscription(&format!(
            "[tenants.acme.limits]\ndeadline = \"{deadline}\"\n[host]\nshutdown_timeout = \"{timeout}\"\n"
        )))
    };
    assert_eq!(with("10m", "30s"), [("tenants.acme.limits.deadline".to_owned(), Code::Shutdown)]);
    assert_eq!(with("10m", "5m"), []);
    assert_eq!(with("30s", "10s"), []);
}

#[test]
fn the_invalid_message_destination_loops_too() {
    let reported =
        errors(&with_subscription("invalid_message = { embedded.queue = \"orders\" }\n"));
    assert_eq!(reported, at_key("invalid_message", Code::Rule(Rule::F5)));
}

/// A finding is omitted if it only follows from another error.
#[test]
fn a_mistake_is_reported_once() {
    let misspelt = with_subscription("").replace("dead_letter", "dead_leter");
    assert_eq!(
        (errors(&misspelt), warnings(&misspelt)),
        (at_key("dead_leter", Code::UnknownKey), vec![])
    );
    let text = with_subscription("").replace("= 3", "= \"3\"");
    assert_eq!(
        (errors(&text), warnings(&text)),
        (at_key("max_deliveries", Code::WrongType), vec![])
    );
}

#[test]
fn an_exposed_admin_listener_causes_a_warning() {
    let exposed = |listen: &str| warnings(&format!("[host]\nadmin.listen = \"{listen}\"\n"));
    assert_eq!(exposed("0.0.0.0:9180"), [("host.admin.listen".to_owned(), Code::Exposed)]);
    assert_eq!(exposed("[::]:9180").len(), 1);
    for listen in ["127.0.0.1:9180", "[::1]:9180", "off"] {
        assert_eq!(exposed(listen), [], "{listen}");
    }
}

#[test]
fn c_15_the_embedded_broker_has_no_native_policy() {
    assert_eq!(errors(&with_subscription("native = {}\n")), at_key("native", Code::Unsupported));
}
