//! Reads `native`: the broker's own dead-letter policy, with the broker's names for its settings (C-15).

use crate::diagnostic::Code;
use crate::place::{self, Place, PubsubPlace, SqsPlace};
use crate::report::{At, Note};
use crate::section::Section;
use crate::types::Native;
use crate::words::Envelope;

struct Keys {
    transport: &'static str,
    limit: &'static str,
    dead_letter: &'static str,
}

const SQS: Keys = Keys { transport: "sqs", limit: "max_receive_count", dead_letter: "queue" };
const PUBSUB: Keys =
    Keys { transport: "pubsub", limit: "max_delivery_attempts", dead_letter: "topic" };

/// The policy of a source. None if it's missing or wrong.
pub(crate) fn read(section: &Section<'_>, source: Option<&Place>) -> Option<Native> {
    if !section.is_present() {
        return None;
    }
    let read = Both::read(section);
    match source {
        Some(Place::Sqs(_)) => {
            foreign(section, &PUBSUB, &SQS);
            let limit = limit(section, (&SQS, &PUBSUB), read.sqs.limit)?;
            Some(Native { limit, ..read.sqs.native() })
        }
        Some(Place::Pubsub(_)) => {
            foreign(section, &SQS, &PUBSUB);
            let limit = limit(section, (&PUBSUB, &SQS), read.pubsub.limit)?;
            Some(Native { limit, ..read.pubsub.native() })
        }
        // These brokers have no such policy, so the review reports the whole key.
        Some(Place::Embedded { .. } | Place::Rocketmq(_)) => Some(read.sqs.native()),
        None => None,
    }
}

/// The settings with one broker's names.
struct One {
    limit: Option<u32>,
    dead_letter: Option<Place>,
}

impl One {
    fn native(self) -> Native {
        Native { limit: self.limit.unwrap_or_default(), dead_letter: self.dead_letter }
    }
}

/// Reads the names of both brokers, so that all errors are reported for any source.
struct Both {
    sqs: One,
    pubsub: One,
}

impl Both {
    fn read(section: &Section<'_>) -> Self {
        let to = section.below("dead_letter");
        let queue = to.read(SQS.dead_letter, place::sqs_queue);
        let topic = to.read(PUBSUB.dead_letter, place::topic);
        Self {
            sqs: One {
                limit: section.count(SQS.limit),
                dead_letter: queue.map(|queue| {
                    Place::Sqs(SqsPlace { queue, topic: None, envelope: Envelope::Raw })
                }),
            },
            pubsub: One {
                limit: section.count(PUBSUB.limit),
                dead_letter: topic.map(|topic| Place::Pubsub(PubsubPlace::Target(topic))),
            },
        }
    }
}

/// The limit is required. If the file has the other broker's name for it, `foreign` reports that instead.
fn limit(section: &Section<'_>, (ours, theirs): (&Keys, &Keys), limit: Option<u32>) -> Option<u32> {
    if !section.has(ours.limit) && !section.has(theirs.limit) {
        let message = format!(
            "`{}` is missing: a native policy moves a message after so many deliveries",
            ours.limit
        );
        section.error(ours.limit, At::Key, Note::new(Code::Missing, message));
    }
    limit
}

/// Reports keys with the other broker's names.
fn foreign(section: &Section<'_>, theirs: &Keys, ours: &Keys) {
    let to = section.below("dead_letter");
    let swapped = |section: &Section<'_>, key: &str, right: &str| {
        if section.has(key) {
            let message = format!(
                "`{key}` is a key of `{}` alone; a source on `{}` has `{right}` in its place",
                theirs.transport, ours.transport
            );
            section.error(key, At::Key, Note::new(Code::UnknownKey, message).nearest(Some(right)));
        }
    };
    swapped(section, theirs.limit, ours.limit);
    swapped(&to, theirs.dead_letter, ours.dead_letter);
}
