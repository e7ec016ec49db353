//! The W3C trace context that travels in a message's headers.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::Headers;

/// The header that carries the context.
pub const TRACEPARENT: &str = "traceparent";

/// The header with vendors' additions to the context.
pub const TRACESTATE: &str = "tracestate";

/// The header with the context of AWS X-Ray. On SQS, it is a system attribute.
pub const AWS_TRACE_HEADER: &str = "AWSTraceHeader";

/// The flag of a trace that the caller may have recorded.
const SAMPLED: u8 = 1;

/// A trace context. `Display` formats it as a `traceparent` header of version 00.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct TraceContext {
    /// The trace's id. Never 0.
    pub trace_id: u128,
    /// The id of the span that sent the message. Never 0.
    pub parent_id: u64,
    /// Whether the caller may have recorded the trace.
    pub sampled: bool,
}

impl TraceContext {
    /// Parses a `traceparent` header, without allocating. Returns `None` if it's invalid.
    ///
    /// If the version is later than 00, only the first four parts are read, as the specification
    /// demands.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let (version, rest) = text.split_once('-')?;
        let (trace_id, rest) = rest.split_once('-')?;
        let (parent_id, rest) = rest.split_once('-')?;
        let (flags, more) = rest.split_once('-').map_or((rest, None), |(f, m)| (f, Some(m)));

        let version = hexadecimal(version, 2)?;
        if version == 0xff || (version == 0 && more.is_some()) {
            return None;
        }
        Self::new(
            hexadecimal(trace_id, 32)?,
            u64::try_from(hexadecimal(parent_id, 16)?).ok()?,
            u8::try_from(hexadecimal(flags, 2)?).ok()? & SAMPLED != 0,
        )
    }

    /// The context in a message's headers.
    #[must_use]
    pub fn of(headers: &Headers) -> Option<Self> {
        headers.text_in_any_case(TRACEPARENT).and_then(Self::parse)
    }

    /// Whether this context is part of the same trace as the `traceparent` in these headers. Only
    /// then may their `tracestate` be passed on with it.
    #[must_use]
    pub fn continues(self, headers: &Headers) -> bool {
        Self::of(headers).is_some_and(|other| other.trace_id == self.trace_id)
    }

    /// Returns `None` if an id is 0, which the specification forbids.
    #[must_use]
    pub fn new(trace_id: u128, parent_id: u64, sampled: bool) -> Option<Self> {
        (trace_id != 0 && parent_id != 0).then_some(Self { trace_id, parent_id, sampled })
    }

    /// The trace's id for logs: 32 hexadecimal digits.
    #[must_use]
    pub fn trace(self) -> impl fmt::Display {
        fmt::from_fn(move |f| write!(f, "{:032x}", self.trace_id))
    }

    /// The parent span's id for logs: 16 hexadecimal digits.
    #[must_use]
    pub fn parent(self) -> impl fmt::Display {
        fmt::from_fn(move |f| write!(f, "{:016x}", self.parent_id))
    }
}

impl fmt::Display for TraceContext {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "00-{}-{}-{:02x}", self.trace(), self.parent(), u8::from(self.sampled))
    }
}

/// Parses exactly this many lower-case digits. The specification allows no others.
fn hexadecimal(text: &str, digits: usize) -> Option<u128> {
    let valid = |byte: u8| byte.is_ascii_digit() || (b'a'..=b'f').contains(&byte);
    if text.len() != digits || !text.bytes().all(valid) {
        return None;
    }
    u128::from_str_radix(text, 16).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    const EXAMPLE: &str = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";

    #[test]
    fn the_specifications_example_is_parsed_and_formatted() {
        let context = TraceContext::parse(EXAMPLE).unwrap();
        assert_eq!(context.trace_id, 0x4bf9_2f35_77b3_4da6_a3ce_929d_0e0e_4736);
        assert_eq!(context.parent_id, 0x00f0_67aa_0ba9_02b7);
        assert!(context.sampled);
        assert_eq!(context.to_string(), EXAMPLE);
        assert_eq!(context.trace().to_string(), "4bf92f3577b34da6a3ce929d0e0e4736");
        assert_eq!(context.parent().to_string(), "00f067aa0ba902b7");
    }

    #[test]
    fn invalid_headers_are_ignored() {
        for text in [
            "",
            "-",
            "---",
            "00-00000000000000000000000000000000-00f067aa0ba902b7-01",
            "00-4bf92f3577b34da6a3ce929d0e0e4736-0000000000000000-01",
            "00-4BF92F3577B34DA6A3CE929D0E0E4736-00f067aa0ba902b7-01",
            "00-4bf92f3577b34da6a3ce929d0e0e473-00f067aa0ba902b7-01",
            "00-4bf92f3577b34da6a3ce929d0e0e47361-00f067aa0ba902b7-01",
            "00-+bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01",
            "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7",
            "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-1",
            "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-0g",
            "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01-more",
            " 00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01",
            "ff-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01",
            "0-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01",
            "00-ébf92f3577b34da6a3ce929d0e0e473-00f067aa0ba902b7-01",
        ] {
            assert_eq!(TraceContext::parse(text), None, "{text:?}");
        }
    }

    #[test]
    fn only_the_first_parts_of_a_later_version_are_read() {
        let later = "cc-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01-what-comes";
        assert_eq!(TraceContext::parse(later), TraceContext::parse(EXAMPLE));
    }

    #[test]
    fn only_the_first_flag_means_sampled() {
        for (flags, sampled) in [("00", false), ("01", true), ("02", false), ("ff", true)] {
            let text = format!("00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-{flags}");
            assert_eq!(TraceContext::parse(&text).map(|c| c.sampled), Some(sampled), "{flags}");
        }
    }

    #[test]
    fn an_id_is_never_zero() {
        assert_eq!(TraceContext::new(0, 1, true), None);
        assert_eq!(TraceContext::new(1, 0, true), None);
    }
}
