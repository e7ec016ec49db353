//! Answers librdkafka's callbacks for log lines, errors, OAuth tokens and rebalances.

use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use parking_lot::Mutex;
use pumphouse_broker_common::ErrorKind;
use pumphouse_contract::message_memory::MessageMemory;
use pumphouse_contract::with_causes;
use pumphouse_reader::Secret;
use rdkafka::client::{NativeClient, OAuthToken};
use rdkafka::config::RDKafkaLogLevel;
use rdkafka::consumer::{BaseConsumer, Consumer, ConsumerContext};
use rdkafka::error::KafkaError;
use rdkafka::types::RDKafkaRespErr;
use rdkafka::util::millis_to_epoch;
use rdkafka::{ClientContext, TopicPartitionList};

use super::batches::Unpacker;
use super::error::{Code, Error, from_code, from_kafka};
use super::ffi;
use crate::settings::{ClientSettings, Sasl};

/// The lifetime that we report for every OAuth token. The client reads the token again before this
/// time is over, so it soon has any replacement. We therefore needn't find out when the token
/// really expires.
const TOKEN_LIFETIME: Duration = Duration::from_secs(10);
/// How long we report a connection's error as the cause of later failures. librdkafka repeats the
/// same error only every 30 seconds, so a shorter time would leave gaps without a cause.
const MAX_CAUSE_AGE: Duration = Duration::from_secs(40);

/// The consumer group gives partitions to this member, or takes some away. The group waits until
/// the member has answered.
#[derive(Clone)]
pub(crate) enum Rebalance {
    Assign(Vec<i32>),
    Revoke(Vec<i32>),
}

/// Receives the callbacks of one client. Clones share their state.
#[derive(Clone)]
pub(crate) struct Context {
    /// Only a consumer uses it.
    pub(crate) unpacker: Arc<Unpacker>,
    token: Option<Secret>,
    uses_tls: bool,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    /// The last error of a connection to a server, and when it happened.
    cause: Option<(Instant, Error)>,
    rebalance: Option<Rebalance>,
    is_closing: bool,
}

impl State {
    fn recent_cause(&self) -> Option<&Error> {
        self.cause.as_ref().filter(|(at, _)| at.elapsed() < MAX_CAUSE_AGE).map(|(_, cause)| cause)
    }
}

impl Context {
    pub(super) fn new(settings: &ClientSettings, memory: MessageMemory) -> Self {
        let token = match &settings.sasl {
            Some(Sasl::Token(token)) => Some(token.clone()),
            _ => None,
        };
        let (unpacker, uses_tls) = (Unpacker::new(memory), settings.tls.is_some());
        Self { unpacker, token, uses_tls, state: Arc::default() }
    }

    /// Adds the connection's recent error to a request's error, or returns it instead. A request
    /// that can't get a connection only reports a timeout, even if the reason is a wrong password.
    pub(crate) fn with_cause(&self, error: Error) -> Error {
        match self.state.lock().recent_cause() {
            Some(cause) if error.kind == ErrorKind::Unavailable => match cause.kind {
                ErrorKind::Denied => cause.clone(),
                _ => Error { text: format!("{}; last cause: {}", error.text, cause.text), ..error },
            },
            Some(cause) if error.status == cause.status => cause.clone(),
            _ => error,
        }
    }

    pub(crate) fn has_cause(&self, code: Code) -> bool {
        self.state.lock().recent_cause().is_some_and(|cause| cause.status == Some(code))
    }

    /// The rebalance that waits for an answer.
    pub(crate) fn pending_rebalance(&self) -> Option<Rebalance> {
        self.state.lock().rebalance.clone()
    }

    /// Forgets the pending rebalance. Call this before answering the rebalance, because the answer
    /// may cause the next one, which must not be forgotten.
    pub(crate) fn end_rebalance(&self) {
        self.state.lock().rebalance = None;
    }

    /// Declines the pending rebalance and all further ones. Dropping the consumer would otherwise
    /// wait forever.
    pub(crate) fn decline_rebalances(&self, consumer: &BaseConsumer<Self>) {
        self.state.lock().is_closing = true;
        self.decline_if_closing(consumer);
    }

    fn decline_if_closing(&self, consumer: &BaseConsumer<Self>) {
        let State { rebalance, is_closing, .. } = &mut *self.state.lock();
        let _ = match rebalance.take_if(|_| *is_closing) {
            Some(Rebalance::Assign(_)) => consumer.incremental_assign(&TopicPartitionList::new()),
            Some(Rebalance::Revoke(_)) => {
                consumer.assignment().and_then(|all| consumer.incremental_unassign(&all))
            }
            None => Ok(()),
        };
    }

    /// Reads the OAuth token, if one is configured, and gives it to the client. A client that
    /// nobody polls needs this, because it never asks for a token itself. Blocks.
    pub(crate) fn renew_token(&self, client: &NativeClient) -> Result<(), Error> {
        let Some(token) = self.read_token() else { return Ok(()) };
        ffi::set_token(client, &token.map_err(|text| Error::new(ErrorKind::Denied, text))?)
    }

    /// `None` unless the client signs in with a token.
    fn read_token(&self) -> Option<Result<OAuthToken, String>> {
        let token = self.token.as_ref()?.resolve().map_err(|error| with_causes(&error));
        Some(token.and_then(|token| check_token(token.trim())).map(|token| OAuthToken {
            token,
            // librdkafka requires a name, but doesn't send it.
            principal_name: "pumphouse".to_owned(),
            lifetime_ms: millis_to_epoch(SystemTime::now() + TOKEN_LIFETIME),
        }))
    }
}

/// Refuses a token with invalid characters. librdkafka would refuse it too, but its error would
/// quote the secret token.
fn check_token(token: &str) -> Result<String, String> {
    if !token.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err("the token has a space, or a character that isn't printable ASCII".to_owned());
    }
    Ok(token.to_owned())
}

impl ClientContext for Context {
    const ENABLE_REFRESH_OAUTH_TOKEN: bool = true;

    /// Logs librdkafka's lines only at the debug level. It writes a line for each attempt to
    /// connect, whereas the host reports an outage once.
    fn log(&self, level: RDKafkaLogLevel, facility: &str, text: &str) {
        tracing::debug!(facility, text, "librdkafka logged");

        // A server that expects TLS or a password just disconnects, and the client reports that
        // only in its log. So keep such a line as the cause of later errors.
        if facility == "FAIL" && matches!(level, RDKafkaLogLevel::Warning | RDKafkaLogLevel::Info) {
            let mut state = self.state.lock();
            if state.recent_cause().is_none_or(|cause| cause.kind != ErrorKind::Denied) {
                let was_disconnected =
                    text.contains("APIVERSION_QUERY") && !text.contains("Timed out");
                let may_need_tls = was_disconnected && !self.uses_tls;
                let hint = if may_need_tls { "; the server may require TLS" } else { "" };
                let mut error = from_code(Code::BrokerTransportFailure);
                error.text = format!("{text}{hint}");
                state.cause = Some((Instant::now(), error));
            }
        }
    }

    fn error(&self, error: KafkaError, reason: &str) {
        let error = Error { text: reason.to_owned(), ..from_kafka(error) };
        if !matches!(error.status, Some(Code::AllBrokersDown | Code::PartitionEOF)) {
            self.state.lock().cause = Some((Instant::now(), error));
        }
    }

    fn generate_oauth_token(
        &self,
        _: Option<&str>,
    ) -> Result<OAuthToken, Box<dyn std::error::Error>> {
        Ok(self.read_token().ok_or("no token is configured")??)
    }
}

impl ConsumerContext for Context {
    /// Only records the rebalance, which the member's loop answers later. Waiting here for the
    /// calls of a revoked partition would stop the commits of all other partitions.
    fn rebalance(
        &self,
        consumer: &BaseConsumer<Self>,
        code: RDKafkaRespErr,
        list: &mut TopicPartitionList,
    ) {
        let partitions = list.elements().iter().map(|it| it.partition()).collect();
        self.state.lock().rebalance = Some(match code {
            RDKafkaRespErr::RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS => Rebalance::Assign(partitions),
            _ => Rebalance::Revoke(partitions),
        });
        self.decline_if_closing(consumer);
    }
}
