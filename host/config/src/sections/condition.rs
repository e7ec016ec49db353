//! `when`: which messages a handler in `handlers` gets.

use std::collections::BTreeMap;

use pumphouse_contract::routing::{Field, MessageCondition};
use pumphouse_reader::parser::texts;
use pumphouse_reader::{Code, Problem, Table, join, nearest};

const HEADERS: &str = "headers";
const BODY: &str = "body";

pub(super) fn read_condition(when: &Table<'_>) -> MessageCondition {
    let mut fields = BTreeMap::new();
    for (path, values) in when.nested_values(HEADERS, &texts()) {
        let name = path.join(".");
        if path.len() > 1 {
            let message = format!(
                "headers aren't nested; put a name with a dot in quotes: `{}`",
                join(HEADERS, &name)
            );
            when.key_error(HEADERS, Problem::wrong_value(message));
        }
        fields.insert(Field::Header(name), values);
    }

    let in_body = when.nested_values(BODY, &texts());
    fields.extend(in_body.into_iter().map(|(path, values)| (Field::Body(path), values)));

    for key in when.keys().filter(|key| !when.is_known(key)) {
        when.reject_key(key, unknown_key(key));
    }
    if when.exists() && fields.is_empty() && !when.keys().any(|key| when.has_error(key)) {
        let message = "`when` is empty; add a field such as `headers.type = \"placed\"`, or remove `when` to get every message";
        when.table_error(Problem::wrong_value(message));
    }
    MessageCondition(fields)
}

fn unknown_key(key: &str) -> Problem {
    let similar = nearest(key, [HEADERS, BODY]);
    let advice = match key.split_once('.') {
        Some((HEADERS | BODY, _)) => "; remove the quotes".to_owned(),
        _ if similar.is_some() => String::new(),
        _ => format!(
            "; write `{}` for a header, or `{}` for a field of a JSON body",
            join(HEADERS, key),
            join(BODY, key)
        ),
    };

    let message = format!("unknown key `{}` in `when`{advice}", key.escape_debug());
    Problem::new(Code::UnknownKey, message).with_nearest(similar)
}

/// Reports a `when` that is set for a whole subscription. Call this after reading the
/// subscription's other keys, because the error lists them.
pub(super) fn reject_misplaced_condition(subscription: &Table<'_>) {
    if subscription.has("when") {
        let message = "`when` belongs in an entry of `handlers`: `handlers = [{ handler = \"TENANT/HANDLER\", when = { … } }]`";
        subscription.reject_key("when", Problem::new(Code::UnknownKey, message));
    }
}

/// Formats a condition, as in `headers.type = "placed" or "changed", body.express = "true"`.
pub(crate) fn describe_condition(condition: &MessageCondition) -> String {
    let fields = condition.0.iter().map(|(field, values)| {
        let key = match field {
            Field::Header(name) => join(HEADERS, name),
            Field::Body(path) => path.iter().fold(BODY.to_owned(), |key, name| join(&key, name)),
        };
        let values: Vec<_> = values.iter().map(|value| format!("{value:?}")).collect();
        format!("{key} = {}", values.join(" or "))
    });
    fields.collect::<Vec<_>>().join(", ")
}
