//! Judges a case by comparing what it did in a handler with what it did in the real runtime.

use crate::side::{Observation, Outcome};

/// The result of a comparison. The variants are in the order in which `docs/results/runtimes.md`
/// lists the cases.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Verdict {
    SilentlyDifferent,
    ClearError,
    Same,
}

impl Verdict {
    pub(crate) const ALL: [Self; 3] = [Self::Same, Self::ClearError, Self::SilentlyDifferent];

    /// The verdict's text on that page.
    pub(crate) fn text(self) -> &'static str {
        match self {
            Self::SilentlyDifferent => "**silently different**",
            Self::ClearError => "clear error",
            Self::Same => "same",
        }
    }
}

/// What one case did on both sides.
pub(crate) struct Comparison {
    pub(crate) case: String,
    pub(crate) real: Observation,
    pub(crate) handler: Outcome,
}

impl Comparison {
    pub(crate) fn verdict(&self) -> Verdict {
        match &self.handler {
            Ok(handler) if *handler == self.real => Verdict::Same,
            Ok(_) => Verdict::SilentlyDifferent,
            Err(_) => Verdict::ClearError,
        }
    }

    /// What the real runtime did, and what the handler did. It leaves out results or effects that
    /// are equal.
    pub(crate) fn differences(&self) -> [String; 2] {
        let handler = match &self.handler {
            Ok(handler) => handler,
            Err(error) => return [String::new(), error.clone()],
        };

        [&self.real, handler].map(|side| {
            let mut parts = Vec::new();
            if self.real.results != handler.results {
                parts.push(side.results.join(", then "));
            }
            if self.real.effects != handler.effects {
                parts.push(format!(
                    "effects ({}): {}",
                    side.effects.len(),
                    side.effects.join(", ")
                ));
            }
            parts.join("; ")
        })
    }
}
