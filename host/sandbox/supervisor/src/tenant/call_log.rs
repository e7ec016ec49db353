//! Writes the log entries that a tenant's worker process sends for a call. They go to the
//! operator's log, within the tenant's rate limit, and to the tenant's buffer, for
//! `pumphouse logs`. Failed requests are also kept for the handler's status.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, SystemTime};

use parking_lot::Mutex;
use pumphouse_contract::activity::{FailedRequest, MAX_FAILED_REQUESTS};
use pumphouse_contract::concurrency::Trouble;
use pumphouse_contract::names::short_digest;
use pumphouse_contract::ports::{Batch, Effects, Invocation};
use pumphouse_contract::text::shorten;
use pumphouse_contract::{
    BatchReport, CallUsage, Count, Diagnosis, Fault, FaultKind, Message, Timestamp, TraceContext,
};
use pumphouse_protocol::common::escape;
use pumphouse_protocol::network::{LoggedRequest, ServerFailure};
use pumphouse_protocol::{LogEntry, LogLevel, MAX_LINE_BYTES};
use tracing::{Level, Span};

use super::failed_requests::{self, FailedRequests};
use super::{Author, LogLine, LogUsage, Owner};
use crate::settings::HandlerSpec;

const TARGET: &str = "pumphouse::handler";
const HTTP_TARGET: &str = "pumphouse_outbound";

/// Maximum size of each field of a log line, other than its text.
const MAX_FIELD_BYTES: usize = 1024;
const MAX_KEPT_ID_BYTES: usize = 256;
const MAX_REQUESTS_IN_DIAGNOSIS: usize = 8;

// Limits for the warnings about one version's missing grants. They are needed because the handler
// chooses the names in those warnings.
const MAX_WARNINGS: usize = 16;
const MAX_WARNING_BYTES: usize = 600;

const BACKGROUND_FAILED: &str = "background work failed";
const COMMIT_UNDONE: &str = "handler's commit rolled back, because its call didn't acknowledge; to \
    keep such commits, set grants.database.transactions = \"manual\"";

/// What the logs of one version's calls share.
pub(crate) struct VersionLog {
    spec: Arc<HandlerSpec>,
    digest: Arc<str>,
    owner: Arc<Owner>,
    warnings: Mutex<Vec<String>>,
    warned_commit_undone: AtomicBool,
    failed_requests: FailedRequests,
    has_written: AtomicBool,
}

impl VersionLog {
    pub(crate) fn new(spec: Arc<HandlerSpec>, digest: Arc<str>, owner: Arc<Owner>) -> Self {
        Self {
            spec,
            digest,
            owner,
            warnings: Mutex::default(),
            warned_commit_undone: false.into(),
            failed_requests: FailedRequests::default(),
            has_written: false.into(),
        }
    }

    pub(crate) fn note_writes(&self, used: &CallUsage) {
        if used.has_written {
            self.has_written.store(true, Ordering::Relaxed);
        }
    }

    pub(crate) fn take_has_written(&self) -> bool {
        self.has_written.swap(false, Ordering::Relaxed)
    }

    pub(crate) fn take_background_failures(&self) -> Vec<String> {
        self.owner.background_failures.take().into_iter().rev().map(|it| it.detail).collect()
    }

    pub(crate) fn failed_requests(&self) -> Vec<FailedRequest> {
        let mut all = self.failed_requests.list(now());
        all.extend(self.owner.background_failures.list(now()));
        // If the list is too long, remove the oldest failures, but no request that the host has
        // denied. Denied requests fill at most half of the list, so there is always another failure
        // to remove.
        while all.len() > MAX_FAILED_REQUESTS {
            let others = all.iter().enumerate().filter(|(_, it)| !it.is_denied);
            let Some((oldest, _)) = others.min_by_key(|(_, it)| it.at) else { break };
            all.remove(oldest);
        }
        all
    }

    /// Reports that background work, such as a timer, has failed or was lost. That shows in the
    /// handler's status and usage, the operator's log and the tenant's buffer.
    pub(crate) fn report_background_failure(&self, problem: &str) {
        self.report_as(Author::Host, problem);
    }

    /// Reports a failure of background work. The handler's own reports could flood the logs. So
    /// like its other lines, they are logged only with `grants.logging`, and count towards the rate
    /// limit.
    fn report_as(&self, author: Author, problem: &str) {
        let (handler, owner) = (&*self.spec.name, &self.owner);
        let text = format!("{BACKGROUND_FAILED}: {}", escape(problem, MAX_LINE_BYTES));
        owner.record(|usage| usage.record_background_failure());
        owner.background_failures.record(false, escape(&text, MAX_WARNING_BYTES), now());

        if matches!(author, Author::Handler) && !self.spec.grants.logging {
            return;
        }
        if !owner.tenant.may_log(author, text.len()) {
            return owner.record(|usage| usage.record_dropped_line());
        }
        let (version, problem) = (short_digest(&self.digest), escape(problem, MAX_LINE_BYTES));
        tracing::warn!(parent: None, handler, version, problem, "{BACKGROUND_FAILED}");
        owner.tenant.log_buffer.push(handler, self.to_line(LogLevel::Warn, text));
    }

    /// Creates a log line that belongs to no message.
    fn to_line(&self, level: LogLevel, text: String) -> LogLine {
        LogLine {
            at: SystemTime::now(),
            level: label(level),
            version: self.digest.clone(),
            message_id: String::new(),
            context: String::new(),
            text,
            fault: None,
            backtrace: Vec::new(),
        }
    }
}

/// The placeholder batch for a call that has no message: one that checks whether an instance
/// starts, or an instance's last call, in which it finishes its background work.
pub(crate) fn no_message() -> Batch {
    Batch::from(Invocation {
        message: Arc::default(),
        source: "".into(),
        subscription: "".into(),
        count: Count(0),
        event_source: None,
        lambda_metadata: None,
        may_start_late: true,
        effects: Effects::default(),
    })
}

/// The log of one call. Entries come from a worker, so it limits every text. A handler's lines are
/// escaped only where they are shown, so that programs can read them as they were written.
pub(crate) struct CallLog {
    version: Arc<VersionLog>,
    subscription: Arc<str>,
    /// The call's message. `None` if it has several, because its lines can't be attributed to one
    /// of them.
    message: Option<Arc<Message>>,
    batch_size: usize,
    count: Count,
    /// The context of the delivery's span, if traces are on.
    trace: Option<TraceContext>,
    /// The tracing span in which the call was started. It is kept here, because the worker's
    /// entries are handled on another task.
    caller: Span,
    usage: Mutex<LogUsage>,
    has_commit: AtomicBool,
    has_write_after_commit: AtomicBool,
    last_server_failure: Mutex<Option<String>>,
    trouble: Mutex<Option<Trouble>>,
    /// The last ones, oldest first.
    failed_requests: Mutex<VecDeque<String>>,
}

impl CallLog {
    pub(crate) fn write(&self, entry: LogEntry) {
        match entry {
            LogEntry::Line { level, context, text } => {
                let (context, text) =
                    (shorten(&context, MAX_FIELD_BYTES), shorten(&text, MAX_LINE_BYTES));
                if self.admit(level, logged_size(&context) + logged_size(&text)) {
                    self.write_line(level, context, text);
                }
            }
            LogEntry::Printed { is_stderr, text } => {
                let (context, text) =
                    (if is_stderr { "stderr" } else { "stdout" }, shorten(&text, MAX_LINE_BYTES));
                if self.admit(LogLevel::Info, logged_size(&text)) {
                    self.write_line(LogLevel::Info, context.to_owned(), text);
                }
            }
            LogEntry::MissingGrant(problem) => {
                let problem = escape(&problem, MAX_WARNING_BYTES);
                self.version.failed_requests.record(true, problem.clone(), now());
                self.keep_failed_request(problem.clone());
                self.warn_once(problem);
            }
            LogEntry::MissingValue(problem) => self.warn_once(escape(&problem, MAX_WARNING_BYTES)),
            LogEntry::ServerFailed { server, failure } => self.note_failure(&server, failure),
            LogEntry::BackgroundFailure(error) => self.version.report_as(Author::Handler, &error),
            LogEntry::Request(request) => self.write_request(request),
            LogEntry::Commit => self.has_commit.store(true, Ordering::Relaxed),
            LogEntry::WriteAfterCommit => {
                self.has_write_after_commit.store(true, Ordering::Relaxed)
            }
        }
    }

    fn note_failure(&self, server: &str, failure: ServerFailure) {
        let Some(detail) = failed_requests::describe(server, failure) else { return };
        if let Some(trouble) = failed_requests::as_trouble(failure) {
            self.version.failed_requests.record(false, detail.clone(), now());
            *self.last_server_failure.lock() = Some(detail.clone());
            let mut worst = self.trouble.lock();
            *worst = worst.max(Some(trouble));
        }
        self.keep_failed_request(detail);
    }

    fn keep_failed_request(&self, detail: String) {
        let mut all = self.failed_requests.lock();
        all.retain(|other| *other != detail);
        if all.len() == MAX_REQUESTS_IN_DIAGNOSIS {
            all.pop_front();
        }
        all.push_back(detail);
    }

    pub(crate) fn diagnose(&self, report: &BatchReport, messages: usize) -> Option<Diagnosis> {
        let stack = report.result.as_ref().err().map_or(&[][..], |fault| &fault.backtrace);
        // A batch's lines may have the data of other messages, whose erasure would miss this copy.
        let logs = if messages == 1 { &*report.output } else { &[] };
        Diagnosis::new(stack, logs, self.failed_requests.lock().make_contiguous())
    }

    /// Whether the operator's log includes HTTP requests.
    pub(crate) fn logs_requests(&self) -> bool {
        tracing::enabled!(target: HTTP_TARGET, Level::DEBUG)
    }

    pub(crate) fn new(version: Arc<VersionLog>, batch: &Batch) -> Self {
        let invocation = batch.first();
        Self {
            version,
            subscription: invocation.subscription.clone(),
            message: batch.only().map(|only| only.message.clone()),
            batch_size: batch.size(),
            count: invocation.count,
            trace: invocation.effects.span.as_ref().map(|span| span.context()),
            caller: Span::current(),
            usage: Mutex::default(),
            has_commit: false.into(),
            has_write_after_commit: false.into(),
            last_server_failure: Mutex::default(),
            trouble: Mutex::default(),
            failed_requests: Mutex::default(),
        }
    }

    pub(crate) fn version(&self) -> &Arc<VersionLog> {
        &self.version
    }

    /// Adds the resources and log lines of an instance's last call to its tenant's usage.
    pub(crate) fn record_last_call(&self, used: &CallUsage) {
        let lines = self.usage();
        self.version.note_writes(used);
        self.version.owner.record(|usage| usage.record_last_call(used, lines));
        self.version.owner.tenant.meter.add_call(0, used);
    }

    pub(crate) fn usage(&self) -> LogUsage {
        *self.usage.lock()
    }

    /// Blames a missed deadline on the last server that failed, unless the call mostly computed.
    /// Many clients retry until the deadline, so the usual advice to raise it wouldn't help.
    pub(crate) fn explain_deadline(&self, fault: &mut Fault, cpu: Duration) {
        let deadline = self.version.spec.limits.deadline;
        if fault.kind == FaultKind::Deadline
            && cpu < deadline / 2
            && let Some(failure) = self.last_server_failure.lock().take()
        {
            fault.detail = format!("the deadline of {deadline:?} passed, and {failure}");
        }
    }

    /// Adds a fault, which is redacted already, to the tenant's buffer. It isn't written to the
    /// operator's log here, because the host's code that runs the subscription does that.
    pub(crate) fn keep_fault(&self, fault: &Fault) {
        let line = self.to_line(LogLevel::Warn, escape(&fault.detail, MAX_LINE_BYTES));
        let backtrace = fault.frames_to_show().to_vec();
        self.keep(LogLine { fault: Some(fault.kind.label()), backtrace, ..line });
    }

    pub(crate) fn trouble(&self) -> Option<Trouble> {
        *self.trouble.lock()
    }

    pub(crate) fn has_write_after_commit(&self) -> bool {
        self.has_write_after_commit.load(Ordering::Relaxed)
    }

    /// Call this if the call's transaction is rolled back. A handler's own commit takes effect only
    /// if its call acknowledges the message. So if the handler has committed, this warns that the
    /// commit was undone, but only once for each version.
    pub(crate) fn warn_if_commit_is_undone(&self) {
        if !self.has_commit.load(Ordering::Relaxed)
            || self.version.warned_commit_undone.swap(true, Ordering::Relaxed)
        {
            return;
        }

        let (handler, version) = (&*self.version.spec.name, short_digest(&self.version.digest));
        let _span = self.span().entered();
        tracing::warn!(handler, version, "{COMMIT_UNDONE}");
        // Show the warning to the tenant too, because only the tenant knows whether its program
        // relies on the commit.
        self.keep(self.to_line(LogLevel::Warn, COMMIT_UNDONE.to_owned()));
    }

    /// Creates the span for everything logged about the message.
    fn span(&self) -> Span {
        let trace = self.trace.or_else(|| TraceContext::of(&self.message.as_ref()?.headers));
        tracing::error_span!(
            target: TARGET,
            parent: &self.caller,
            "process",
            subscription = &*self.subscription,
            message_id = self.message_id(MAX_FIELD_BYTES),
            batch_size = self.message.is_none().then_some(self.batch_size),
            delivery = self.count.deliveries(),
            trace_id = trace.map(|trace| display(trace.trace())),
            parent_id = trace.map(|trace| display(trace.parent())),
        )
    }

    fn message_id(&self, max_bytes: usize) -> Option<String> {
        self.message.as_ref().map(|message| escape(&message.id, max_bytes))
    }

    fn write_line(&self, level: LogLevel, context: String, text: String) {
        if is_enabled(level) {
            self.emit(level, &context, &text);
        }
        // The tenant always gets the lines from the level `info` up, whatever the level of the
        // operator's log. It gets debug lines only if the operator's log has them too.
        if level >= LogLevel::Info || is_enabled(level) {
            self.keep(LogLine { context, ..self.to_line(level, text) });
        }
    }

    fn warn_once(&self, problem: String) {
        let mut warnings = self.version.warnings.lock();
        if warnings.len() < MAX_WARNINGS && !warnings.contains(&problem) {
            let _span = self.span().entered();
            tracing::warn!(handler = self.version.spec.name, problem, "grant missing");
            warnings.push(problem);
        }
    }

    fn write_request(&self, LoggedRequest { method, host, outcome }: LoggedRequest) {
        let VersionLog { spec, owner, .. } = &*self.version;
        let texts = [method, host, outcome].map(|text| escape(&text, MAX_FIELD_BYTES));
        if owner.tenant.may_log(Author::Host, texts.iter().map(String::len).sum()) {
            let [method, host, outcome] = texts;
            let _span = self.span().entered();
            tracing::debug!(target: HTTP_TARGET, handler = spec.name, method, host, outcome, "outgoing request");
        }
    }

    /// Counts a line, and returns whether it may be logged. Lines below the log's level don't use
    /// up the rate limit.
    fn admit(&self, level: LogLevel, bytes: usize) -> bool {
        let VersionLog { spec, owner, .. } = &*self.version;
        if !spec.grants.logging {
            return false;
        }

        let mut usage = self.usage.lock();
        if is_enabled(level) && !owner.tenant.may_log(Author::Handler, bytes) {
            owner.tenant.log_buffer.count_dropped(&spec.name);
            usage.dropped += 1;
            return false;
        }

        usage.lines += 1;
        usage.bytes += bytes as u64;
        true
    }

    fn to_line(&self, level: LogLevel, text: String) -> LogLine {
        let message_id = self.message_id(MAX_KEPT_ID_BYTES).unwrap_or_default();
        LogLine { message_id, ..self.version.to_line(level, text) }
    }

    fn keep(&self, line: LogLine) {
        self.version.owner.tenant.log_buffer.push(&self.version.spec.name, line);
    }

    fn emit(&self, level: LogLevel, context: &str, text: &str) {
        let handler = &*self.version.spec.name;
        let version = short_digest(&self.version.digest);
        let message_id = self.message_id(MAX_FIELD_BYTES);
        // The log has no level above `ERROR`.
        let critical = (level == LogLevel::Critical).then_some(true);
        let _span = self.span().entered();
        macro_rules! line {
            ($severity:ident) => {
                tracing::event!(
                    target: TARGET,
                    Level::$severity,
                    handler, version, message_id, critical, context, text,
                    "handler log"
                )
            };
        }

        match level {
            LogLevel::Trace => line!(TRACE),
            LogLevel::Debug => line!(DEBUG),
            LogLevel::Info => line!(INFO),
            LogLevel::Warn => line!(WARN),
            LogLevel::Error | LogLevel::Critical => line!(ERROR),
        }
    }
}

/// The size that counts towards the rate limit. A control character takes up to six bytes in the log.
fn logged_size(text: &str) -> usize {
    text.len() + 5 * text.bytes().filter(u8::is_ascii_control).count()
}

fn now() -> Timestamp {
    SystemTime::now().into()
}

/// Whether the operator's log includes this level.
fn is_enabled(level: LogLevel) -> bool {
    match level {
        LogLevel::Trace => tracing::enabled!(target: TARGET, Level::TRACE),
        LogLevel::Debug => tracing::enabled!(target: TARGET, Level::DEBUG),
        LogLevel::Info => tracing::enabled!(target: TARGET, Level::INFO),
        LogLevel::Warn => tracing::enabled!(target: TARGET, Level::WARN),
        LogLevel::Error | LogLevel::Critical => tracing::enabled!(target: TARGET, Level::ERROR),
    }
}

fn label(level: LogLevel) -> &'static str {
    match level {
        LogLevel::Trace => "trace",
        LogLevel::Debug => "debug",
        LogLevel::Info => "info",
        LogLevel::Warn => "warn",
        LogLevel::Error => "error",
        LogLevel::Critical => "critical",
    }
}
