//! Checks and converts X-Ray's trace context, which SQS carries in the system attribute
//! `AWSTraceHeader`: `Root=1-…;Parent=…;Sampled=…`. It counts neither towards a message's ten
//! attributes nor towards its size.

use pumphouse_contract::TraceContext;

/// X-Ray's limit for a header.
const MAX_LENGTH: usize = 256;

/// Whether the header can be a system attribute. SQS refuses a message with a malformed one.
pub(super) fn is_valid(header: &str) -> bool {
    let is_valid_field = |field: &str| match field.split_once('=') {
        Some(("Root", root)) => trace_id(root).is_some(),
        Some(("Parent", parent)) => is_hex(parent, 16),
        Some(("Sampled", sampled)) => matches!(sampled, "0" | "1" | "?"),
        Some(_) => field.bytes().all(|byte| byte.is_ascii_graphic()),
        None => false,
    };
    header.len() <= MAX_LENGTH
        && field(header, "Root").is_some()
        && header.split(';').all(is_valid_field)
}

/// Converts an X-Ray header to a W3C `traceparent`. `None` if the header is malformed, or has no
/// parent.
pub(super) fn to_traceparent(header: &str) -> Option<String> {
    let trace = trace_id(field(header, "Root")?)?;
    let parent = field(header, "Parent").filter(|parent| is_hex(parent, 16))?;
    let flags = if field(header, "Sampled") == Some("1") { "01" } else { "00" };
    Some(format!("00-{trace}-{parent}-{flags}").to_ascii_lowercase())
}

/// Converts a W3C `traceparent` to an X-Ray header. `None` if the `traceparent` is malformed.
pub(super) fn from_traceparent(traceparent: &str) -> Option<String> {
    let context = TraceContext::parse(traceparent)?;
    let trace = context.trace().to_string();
    let (time, random) = trace.split_at_checked(8)?;
    let (parent, sampled) = (context.parent(), u8::from(context.sampled));
    Some(format!("Root=1-{time}-{random};Parent={parent};Sampled={sampled}"))
}

fn field<'a>(header: &'a str, name: &str) -> Option<&'a str> {
    header.split(';').find_map(|field| field.trim().strip_prefix(name)?.strip_prefix('='))
}

fn trace_id(root: &str) -> Option<String> {
    let (time, random) = root.strip_prefix("1-")?.split_once('-')?;
    (is_hex(time, 8) && is_hex(random, 24)).then(|| format!("{time}{random}"))
}

fn is_hex(text: &str, length: usize) -> bool {
    text.len() == length && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}
