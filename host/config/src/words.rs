//! Types for keys that accept one word of a list.

use std::fmt;

pub use pumphouse_transport::Provision;

/// Defines an enum whose variants are words in the configuration.
macro_rules! words {
    ($(#[$meta:meta])* $name:ident { $($(#[$each:meta])* $variant:ident = $word:literal),+ $(,)? }) => {
        $(#[$meta])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
        pub enum $name { $($(#[$each])* $variant),+ }

        impl $name {
            pub(crate) const WORDS: &'static [&'static str] = &[$($word),+];

            /// The word in the configuration.
            #[must_use]
            pub fn word(self) -> &'static str {
                match self { $(Self::$variant => $word),+ }
            }
        }

        impl Word for $name {
            fn from_word(word: &str) -> Option<Self> {
                match word { $($word => Some(Self::$variant),)+ _ => None }
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(self.word())
            }
        }
    };
}

pub(crate) trait Word: Sized {
    /// None if the word isn't in the list.
    fn from_word(word: &str) -> Option<Self>;
}

words! {
    /// `host.log.format`.
    LogFormat {
        /// Text on a terminal, JSON elsewhere.
        Auto = "auto",
        /// Text.
        Text = "text",
        /// One JSON object per line.
        Json = "json",
    }
}

words! {
    /// `host.log.level`: the lowest severity that is logged.
    LogLevel {
        /// A message may be lost or duplicated.
        Error = "error",
        /// Failures of brokers and handlers, and other problems that need attention.
        Warn = "warn",
        /// Starts, stops, changes and rejected messages.
        Info = "info",
        /// Details of what the host does.
        Debug = "debug",
        /// Everything.
        Trace = "trace",
    }
}

words! {
    /// `embedded.store`.
    Store {
        /// On disk, in the state directory.
        Durable = "durable",
        /// In memory. Lost when the process ends.
        Memory = "memory",
    }
}

impl Word for Provision {
    fn from_word(word: &str) -> Option<Self> {
        [Self::Create, Self::Validate, Self::Assume].into_iter().find(|one| one.to_string() == word)
    }
}

words! {
    /// `semantics`: what the configuration asks for (S-1).
    Semantics {
        /// A message may be handled more than once.
        AtLeastOnce = "at-least-once",
        /// Duplicates are acknowledged without a call, for as long as the host remembers the first message.
        Deduplicated = "deduplicated",
    }
}

words! {
    /// `envelope`: the format of messages that arrive through a topic.
    Envelope {
        /// The publisher's body, unchanged.
        Raw = "raw",
        /// A JSON envelope with the publisher's body and attributes.
        Enveloped = "enveloped",
    }
}

words! {
    /// `source.pubsub.mode`: how the host receives from a Pub/Sub subscription.
    PubsubMode {
        /// Pub/Sub sends messages over an open stream.
        Stream = "stream",
        /// The host requests messages.
        Pull = "pull",
    }
}

words! {
    /// `rocketmq.kind`: the type of a RocketMQ topic.
    TopicKind {
        /// Messages have no order.
        Normal = "normal",
        /// Messages of the same group are delivered in order.
        Fifo = "fifo",
    }
}
