//! Tests the checks that apply if several hosts share a store (`host.store`).

use pumphouse_config::Code;

use crate::common::{at_key, errors, parse_valid, warnings, with_sqs, with_subscription};

fn with_store(text: &str) -> String {
    format!("{text}\n[host]\nstore.env = \"DATABASE_URL\"\n")
}

#[test]
fn a_shared_source_cannot_have_an_embedded_destination() {
    for key in ["dead_letter", "invalid_message"] {
        let embedded = with_sqs("queue = \"q\"", &format!("{key}.embedded.queue = \"d\"\n"));
        assert_eq!(errors(&embedded), []);
        assert_eq!(errors(&with_store(&embedded)), at_key(key, Code::Embedded));
    }

    let shared = with_sqs("queue = \"q\"", "dead_letter.sqs.queue = \"d\"\n");
    assert_eq!(errors(&with_store(&shared)), []);
    assert_eq!(warnings(&with_store(&shared)), warnings(&shared));
}

#[test]
fn an_embedded_source_gets_a_warning() {
    let text = with_subscription("");
    assert_eq!(warnings(&text), []);
    assert_eq!(warnings(&with_store(&text)), at_key("source", Code::Embedded));
    assert_eq!(errors(&with_store(&text)), []);
}

#[test]
fn the_digest_ignores_the_host_section_and_the_layout() {
    let digest = |text: &str| parse_valid(text).digest;
    let usual = digest("[tenants.a.limits]\nweight = 1\nmemory = \"1MiB\"");

    let same = "# A comment.\nhost.state = 'b'\ntenants.a.limits = { memory = '1MiB', weight = 1 }";
    assert_eq!(digest(same), usual);

    for other in [
        "[tenants.a.limits]\nweight = 2\nmemory = \"1MiB\"",
        "[tenants.a.limits]\nweight = 1\nmemory = \"2MiB\"",
        "[tenants.b.limits]\nweight = 1\nmemory = \"1MiB\"",
    ] {
        assert_ne!(digest(other), usual, "{other}");
    }
}
