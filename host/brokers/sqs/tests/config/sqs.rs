//! Tests SQS's own keys in the configuration. The tests of the crate `pumphouse-config` cover the
//! rules that all brokers share.

use pumphouse_config::Code;
use pumphouse_contract::Rule;
use pumphouse_sqs::SqsSettings;

use crate::common::{at_key, errors, parse_valid, section_of, single_error, with_sqs};

#[test]
fn every_key_of_the_section_is_read() {
    let config = parse_valid(
        r#"
        [sqs]
        region = "eu-west-1"
        endpoint = "http://127.0.0.1:9324/"
        profile = "shop"
        "#,
    );
    let sqs: SqsSettings = section_of(&config).expect("a section");
    assert_eq!(sqs.profile.as_deref(), Some("shop"));
    assert_eq!(sqs.region.as_deref(), Some("eu-west-1"));
    assert_eq!(sqs.endpoint.as_deref(), Some("http://127.0.0.1:9324"));
}

#[test]
fn a_fifo_topic_can_feed_a_standard_queue() {
    assert_eq!(errors(&with_sqs("queue = 'q', topic = 't.fifo'", "")), []);
}

#[test]
fn fifo_and_standard_queues_don_t_mix() {
    for (source, to) in [("q.fifo", "d"), ("q", "d.fifo")] {
        for key in ["dead_letter", "invalid_message"] {
            let rest = format!("{key} = {{ sqs.queue = \"{to}\" }}\n");
            let reported = errors(&with_sqs(&format!("queue = \"{source}\""), &rest));
            assert_eq!(reported, at_key(key, Code::Contradiction), "{source} {key}");
        }
    }
    let other = "dead_letter = { embedded.queue = \"d\" }\n";
    assert_eq!(errors(&with_sqs("queue = \"q.fifo\"", other)), []);
}

#[test]
fn c_15_a_native_policy_must_fit_the_source() {
    let native = |rest: &str| {
        with_sqs("queue = \"q\"", &format!("dead_letter = {{ sqs.queue = \"d\" }}\n{rest}"))
    };
    assert_eq!(errors(&native("native = { max_receive_count = 9 }\n")), []);
    let create = "native = { max_receive_count = 9 }\n[sqs]\nprovision = \"create\"\n";
    assert_eq!(errors(&native(create)), at_key("native", Code::Missing));
    let self_loop = "native = { max_receive_count = 9, dead_letter.queue = \"q\" }\n";
    assert_eq!(
        errors(&native(self_loop)),
        at_key("native.dead_letter.queue", Code::Rule(Rule::F5))
    );
    let mixed = "native = { max_receive_count = 9, dead_letter.queue = \"n.fifo\" }\n";
    assert_eq!(errors(&native(mixed)), at_key("native.dead_letter", Code::Contradiction));
    assert_eq!(errors(&native("native = {}\n")), at_key("native.max_receive_count", Code::Missing));
}

#[test]
fn a_handler_may_publish_to_a_topic_but_dead_letters_need_a_queue() {
    let grant = |keys: &str| {
        with_sqs("queue = 'q'", "")
            + &format!("[tenants.acme.handlers.orders.grants]\npublish.events.sqs = {{ {keys} }}")
    };
    // A queue and a topic with the same name are different things.
    for keys in ["topic = 'q'", "topic = 'arn:aws:sns:eu-west-1:123456789012:events.fifo'"] {
        assert_eq!(errors(&grant(keys)), [], "{keys}");
    }
    for (keys, advice) in [
        ("", "`queue` or `topic` is missing"),
        ("queue = 'a', topic = 'b'", "remove one"),
        ("queue = 'arn:aws:sns:eu-west-1:123456789012:events'", "use the key `topic`"),
    ] {
        assert!(single_error(&grant(keys)).message.contains(advice), "{keys}");
    }

    let error = single_error(&with_sqs("queue = 'q'", "dead_letter.sqs.topic = 'dead'"));
    assert!(error.message.starts_with("dead letters need a queue"), "{}", error.message);
}
