//! Builds items and their texts.

use crate::json::{AttentionItem as Item, AttentionLevel};

pub(super) fn warning(kind: &str, subject: &str, text: &str) -> Item {
    Item {
        kind: kind.to_owned(),
        subject: subject.to_owned(),
        text: text.to_owned(),
        ..Item::default()
    }
}

pub(super) fn error(kind: &str, subject: &str, text: &str) -> Item {
    Item { level: AttentionLevel::Error, ..warning(kind, subject, text) }
}

impl Item {
    pub(super) fn detail(self, detail: &str) -> Self {
        Self { detail: Some(detail.to_owned()), ..self }
    }

    pub(super) fn command(self, arguments: &[&str]) -> Self {
        Self { command: arguments.iter().map(|it| (*it).to_owned()).collect(), ..self }
    }
}

pub(super) fn count(number: u64, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

pub(super) fn duration(seconds: u64) -> String {
    match seconds {
        ..120 => format!("{seconds} s"),
        120..7_200 => format!("{} min", seconds / 60),
        7_200.. => format!("{} h", seconds / 3_600),
    }
}
