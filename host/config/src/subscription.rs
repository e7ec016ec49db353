//! Reads `[subscriptions]`.

use pumphouse_contract::ports::Ordering;
use pumphouse_contract::{Backoff, Budget, Jitter, OnFault, Policy};

use crate::native;
use crate::place::{self, Place, Role};
use crate::report::At;
use crate::section::Section;
use crate::types::{Deduplicate, DeduplicationKey, Subscription};
use crate::values;
use crate::words::TopicKind;

/// Reads the subscriptions. Reports errors, and omits a subscription if its source can't be read.
pub(crate) fn read(section: &Section<'_>) -> Vec<Subscription> {
    section.each().into_iter().filter_map(|(name, one)| read_one(name, &one)).collect()
}

fn read_one(name: String, section: &Section<'_>) -> Option<Subscription> {
    if !section.has("source") {
        let note = place::missing("`source` is missing: where messages come from", Role::Source);
        section.error("source", At::Key, note);
    }
    let source = place::read(&section.below("source"), Role::Source);
    let kind = source.as_ref().and_then(Place::rocketmq).map(|place| place.kind);
    let role = Role::Destination(kind.unwrap_or(TopicKind::Normal));
    let destination = |key| place::read(&section.below(key), role);
    let handler = section.read("handler", values::handler).unwrap_or_default();
    // Read everything before returning for a missing source, so that all errors are reported.
    let rest = Subscription {
        name,
        tenant: handler.split('/').next().unwrap_or_default().to_owned(),
        source: Place::Embedded { queue: String::new() },
        handler,
        concurrency: section.count("concurrency").unwrap_or_default(),
        policy: policy(section),
        dead_letter: destination("dead_letter"),
        invalid_message: destination("invalid_message"),
        deduplicate: deduplicate(&section.below("deduplicate")),
        reads_dead_letters: section.flag("reads_dead_letters"),
        native: native::read(&section.below("native"), source.as_ref()),
        semantics: section.word("semantics"),
        ordering: section.text_word("ordering").map(|word| match word {
            "key" => Ordering::Key,
            _ => Ordering::None,
        }),
    };
    let source = source?;
    Some(Subscription { source, ..rest })
}

fn policy(section: &Section<'_>) -> Policy {
    let retry = section.below("retry");
    let jitter = match retry.text_word("jitter") {
        Some("none") => Jitter::None,
        _ => Jitter::Full,
    };
    let on_fault = match section.text_word("on_fault") {
        Some("reject") => OnFault::Reject,
        _ => OnFault::Defer,
    };
    let (base, max) = (retry.duration("backoff"), retry.duration("max_backoff"));
    Policy {
        budget: Budget::from_configured(section.integer("max_deliveries")),
        backoff: Backoff { base: base.unwrap_or_default(), max: max.unwrap_or_default(), jitter },
        window: retry.duration("window"),
        on_fault,
    }
}

fn deduplicate(section: &Section<'_>) -> Option<Deduplicate> {
    section.is_present().then(|| Deduplicate {
        key: section.deduplication_key("key").unwrap_or(DeduplicationKey::Id),
        ttl: section.duration("ttl").unwrap_or_default(),
    })
}
