//! Property tests for the configuration parser: no text makes it panic, and every error can be
//! shown.

use proptest::prelude::*;

use crate::common::{diagnostics, try_parse, with_pubsub, with_rocketmq, with_sqs};
use crate::keys::{KEYS, assignment};

/// Parses the text and shows all errors. Neither may panic.
fn parse_and_render(text: &str) {
    match try_parse(text) {
        Ok(loaded) => drop((loaded.warnings.render(false), loaded.config.facts())),
        Err(report) => drop((report.render(false), report.to_string())),
    }
}

/// Generates fragments of configurations: keys, punctuation and values. Many of their combinations
/// are valid TOML.
fn token() -> impl Strategy<Value = String> {
    let names: Vec<String> = KEYS
        .iter()
        .flat_map(|key| [key.path.replace("[0]", ""), last_segment(&key.path)])
        .collect();
    let punctuation =
        ["=", ".", ",", "{", "}", "[", "]", "[[", "]]", "\n", " ", "#", "\"", "'''", "\\"];
    let values = [
        "\"1s\"",
        "\"64MiB\"",
        "-1",
        "3",
        "true",
        "\"a\"",
        "\"acme/orders\"",
        "1e9",
        "ä",
        "\u{feff}",
        "\r\n",
    ];
    let fixed = punctuation.iter().chain(&values).map(|text| (*text).to_owned());
    prop::sample::select(names.into_iter().chain(fixed).collect::<Vec<_>>())
}

fn last_segment(path: &str) -> String {
    path.rsplit('.').next().unwrap_or(path).to_owned()
}

/// A line of valid TOML with a real key and a random value.
fn line() -> impl Strategy<Value = String> {
    let paths: Vec<String> = KEYS.iter().map(|key| key.path.clone()).collect();
    let value = prop_oneof![
        any::<i64>().prop_map(|n| n.to_string()),
        any::<bool>().prop_map(|b| b.to_string()),
        "[a-zA-Z0-9:/. -]{0,12}".prop_map(|text| format!("{text:?}")),
        any::<String>().prop_map(|text| format!("{text:?}")),
        Just("{ env = \"A\" }".to_owned()),
        Just("[1, [2], {}]".to_owned()),
    ];
    (prop::sample::select(paths), value).prop_map(|(path, value)| assignment(&path, value))
}

proptest! {
    #[test]
    fn random_bytes_cause_no_panic(bytes in prop::collection::vec(any::<u8>(), 0..400)) {
        parse_and_render(&String::from_utf8_lossy(&bytes));
    }

    #[test]
    fn random_tokens_cause_no_panic(tokens in prop::collection::vec(token(), 0..60)) {
        parse_and_render(&tokens.concat());
        parse_and_render(&tokens.join(" "));
    }

    #[test]
    fn random_values_cause_no_panic(lines in prop::collection::btree_set(line(), 0..20)) {
        parse_and_render(&lines.into_iter().collect::<String>());
    }

    #[test]
    fn a_damaged_sqs_configuration_causes_no_panic(offset in 0usize..400, token in token(), is_truncated in any::<bool>()) {
        let whole = with_sqs("queue = \"q\", topic = \"t\"", "deduplicate = { ttl = \"1h\" }\nretry.window = \"1m\"\n");
        let offset = whole.floor_char_boundary(offset);
        let (before, after) = whole.split_at(offset);
        parse_and_render(&format!("{before}{token}{}", if is_truncated { "" } else { after }));
    }

    #[test]
    fn a_damaged_pubsub_configuration_causes_no_panic(offset in 0usize..400, token in token(), is_truncated in any::<bool>()) {
        let rest = "dead_letter.pubsub = { topic = \"dead\", subscription = \"kept\" }\nnative = { max_delivery_attempts = 5, dead_letter.topic = \"native\" }\n";
        let whole = with_pubsub("subscription = \"projects/p/subscriptions/abc\", topic = \"abc\", ordered = true", rest);
        let offset = whole.floor_char_boundary(offset);
        let (before, after) = whole.split_at(offset);
        parse_and_render(&format!("{before}{token}{}", if is_truncated { "" } else { after }));
    }

    #[test]
    fn a_damaged_rocketmq_configuration_causes_no_panic(offset in 0usize..400, token in token(), is_truncated in any::<bool>()) {
        let rest = "dead_letter.rocketmq = { topic = \"dead\", kind = \"normal\" }\nnative = { max_receive_count = 5 }\n";
        let whole = with_rocketmq("topic = \"a\", group = \"b\", kind = \"fifo\", tags = \"a || b\"", rest);
        let offset = whole.floor_char_boundary(offset);
        let (before, after) = whole.split_at(offset);
        parse_and_render(&format!("{before}{token}{}", if is_truncated { "" } else { after }));
    }

    #[test]
    fn every_diagnostic_has_a_position_in_the_file(lines in prop::collection::btree_set(line(), 1..10)) {
        let text: String = lines.into_iter().collect();
        for error in diagnostics(&text).iter() {
            prop_assert!(error.line >= 1 && error.line <= text.lines().count() + 1, "{error}");
            prop_assert!(text.get(error.span.clone()).is_some(), "{error}");
        }
    }
}
