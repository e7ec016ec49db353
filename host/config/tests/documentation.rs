//! The configuration reference lists every key.
#![allow(
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a test fails by panicking"
)]

use std::path::Path;

use pumphouse_config::KEYS;

/// The rows of all tables, with the section of their heading in front of each key.
fn documented() -> Vec<String> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/configuration.md");
    let text = std::fs::read_to_string(path).expect("docs/configuration.md");
    let mut section = String::new();
    let mut rows = Vec::new();
    for line in text.lines() {
        if let Some(heading) = line.strip_prefix("## ") {
            let table = heading.strip_prefix("`[").and_then(|rest| rest.strip_suffix("]`"));
            section = table.unwrap_or_default().to_owned();
        } else if let Some(row) = line.strip_prefix("| `") {
            rows.push(format!("| `{section}.{row}"));
        }
    }
    rows
}

#[test]
fn the_reference_has_a_row_for_each_key() {
    let documented = documented();
    for key in KEYS {
        let row = format!("| `{}` | {} | {} | {} |", key.path, key.kind, key.given, key.meaning);
        assert!(documented.contains(&row), "docs/configuration.md needs this row:\n{row}");
    }
    assert_eq!(documented.len(), KEYS.len(), "there are rows of keys that don't exist");
}
