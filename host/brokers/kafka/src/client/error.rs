//! What Kafka's error codes mean for the host.

use pumphouse_broker_common::{CallError, ErrorKind};
use rdkafka::error::KafkaError;
pub(crate) use rdkafka::error::RDKafkaErrorCode as Code;

pub(crate) type Error = CallError<Code>;

const NEWER_COMMIT: &str = "a newer pumphouse wrote the commit";

pub(crate) fn newer_commit(group: &str, partition: i32) -> Error {
    let text =
        format!("{NEWER_COMMIT} of group {group} for partition {partition}; upgrade pumphouse");
    Error::new(ErrorKind::Refused, text)
}

pub(crate) fn is_newer_commit(error: &Error) -> bool {
    error.text.starts_with(NEWER_COMMIT)
}

/// A partition has lost records that the client had read, for example in an unclean election.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Truncation {
    /// The offset that the client wanted to read next.
    pub(crate) position: i64,
    /// The records before this offset are unchanged.
    pub(crate) end: i64,
}

impl Truncation {
    /// Reads the two offsets from the text of the client's error, which is the only place that has
    /// them. `None` if the error isn't about a truncation.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let number_after = |words| text.split_once(words)?.1.split(' ').next()?.parse().ok();
        Some(Self {
            position: number_after("truncation detected at offset ")?,
            end: number_after("broker end offset is ")?,
        })
    }
}

/// If a consumer's error is about a batch that wasn't unpacked, returns the reason and a remedy for
/// the operator. The client stays at that batch, so only the batch's partition waits.
pub(crate) fn explain_waiting_batch(Error { status, text, .. }: &Error) -> Option<String> {
    if !text.contains("Decompression") {
        return None;
    }
    let why = match (*status)? {
        Code::MessageSizeTooLarge => {
            "is too large for this host; give the host more memory, or reset the group's offset to skip it"
        }
        Code::CriticalSystemResource => {
            "doesn't fit next to the host's other messages; give the host more memory"
        }
        Code::BadCompression | Code::BadMessage => {
            "is damaged; reset the group's offset to skip it"
        }
        // The error is about something else, such as an outage. Its text only quotes an earlier
        // decompression error as the "last cause".
        _ => return None,
    };
    Some(format!("a partition waits at a batch that {why} ({text})"))
}

pub(crate) fn from_code(code: impl Into<Code>) -> Error {
    let code = code.into();
    // Keep only the description. The code prints as `NAME (Broker: DESCRIPTION)`, with `Local`
    // instead of `Broker` if the client made the error.
    let text = code.to_string();
    let description = text.split_once(": ").and_then(|(_, rest)| rest.strip_suffix(')'));
    Error {
        kind: kind_of(code),
        text: description.unwrap_or(&text).to_lowercase(),
        status: Some(code),
    }
}

pub(crate) fn from_kafka(error: KafkaError) -> Error {
    match (error.rdkafka_error_code(), error) {
        (Some(code), _) | (None, KafkaError::AdminOp(code)) => from_code(code),
        // This error's own text would quote the setting's value, which may be a password.
        (None, KafkaError::ClientConfig(_, _, key, _)) => {
            Error::new(ErrorKind::Refused, format!("the client refuses the value of {key}"))
        }
        (None, KafkaError::ClientCreation(text)) => Error::new(ErrorKind::Refused, text),
        (None, error) => Error::unavailable(error.to_string()),
    }
}

fn kind_of(code: Code) -> ErrorKind {
    match code {
        Code::UnknownTopic
        | Code::UnknownPartition
        | Code::UnknownTopicOrPartition
        | Code::UnknownTopicId => ErrorKind::Missing,
        Code::Authentication
        | Code::SaslAuthenticationFailed
        | Code::UnsupportedSASLMechanism
        | Code::SSL
        | Code::TopicAuthorizationFailed
        | Code::GroupAuthorizationFailed
        | Code::ClusterAuthorizationFailed => ErrorKind::Denied,
        // The group no longer counts us as a member.
        Code::UnknownMemberId
        | Code::FencedMemberEpoch
        | Code::GroupIdNotFound
        | Code::AssignmentLost
        | Code::PollExceeded => ErrorKind::Gone,
        Code::MessageSizeTooLarge
        | Code::MessageBatchTooLarge
        | Code::InvalidRecord
        | Code::OffsetMetadataTooLarge
        | Code::InvalidTopic
        | Code::InvalidGroupId
        | Code::InvalidConfig
        | Code::InvalidReplicationFactor
        | Code::InvalidSessionTimeout
        | Code::InconsistentGroupProtocol
        | Code::PolicyViolation
        | Code::UnsupportedVersion
        | Code::UnsupportedFeature
        | Code::Fatal => ErrorKind::Refused,
        Code::QueueFull | Code::ThrottlingQuotaExceeded => ErrorKind::Throttled,
        _ => ErrorKind::Unavailable,
    }
}
