//! This broker's keys in the configuration.

use pumphouse_config::Code;
use pumphouse_contract::Rule;

use crate::REFERENCE;
use crate::common::{at_key, errors, parse_valid};
use crate::keys::assert_one_row_for_each_key;
use crate::streams::{SOURCE, config};

const URL: &str = "url.env = 'PATH'";

#[test]
fn the_reference_has_one_row_for_each_key() {
    assert_one_row_for_each_key(&[REFERENCE]);
}

#[test]
fn the_example_configuration_is_valid() {
    parse_valid(REFERENCE.split("```toml").nth(1).unwrap().split("```").next().unwrap());
}

#[test]
fn keys_of_a_subscription_that_cannot_work_are_errors() {
    for (old, new, key, code) in [
        (", start = 'earliest'", "", "source.redis.start", Code::Missing),
        ("'orders'", "''", "source.redis.stream", Code::WrongValue),
        ("'work'", "'pumphouse-dead-letters'", "source.redis.group", Code::WrongValue),
        (
            "'work'",
            "'work', body_field = 'content-type'",
            "source.redis.body_field",
            Code::WrongValue,
        ),
        ("'orders'", "'dead'", "dead_letter", Code::Rule(Rule::F5)),
    ] {
        let text = config(URL, &SOURCE.replace(old, new), "dead");
        assert_eq!(errors(&text), at_key(key, code), "{new}");
    }
}
