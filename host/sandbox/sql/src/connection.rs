//! One PostgreSQL session of a handler. It runs the handler's statements, and is reset after each
//! call, so that the next call inherits nothing.
//!
//! The handler's SQL is untrusted. It can change settings and replace prepared statements, so the
//! host's own statements must not rely on either.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::TextError;
use pumphouse_contract::ports::{
    DatabaseGrant, DatabaseUnavailable, Statement, TransactionMode, TransactionStatus,
};
use pumphouse_postgres::url::read_settings;
use tokio::time::{Instant, timeout};
use tokio_postgres::Config;
use tokio_postgres::config::TargetSessionAttrs;

use crate::address::ANSWER_TIMEOUT;
use crate::backend::Backend;
use crate::cache::StatementCache;
use crate::login::Server;
use crate::login_backoff::LoginBackoff;
use crate::marks_table::MarkStatements;
use crate::parameters;
use crate::reply::{Reply, WireError};
use crate::roles::{RoleGuard, Roles};
use crate::statement::{Kind, mentions};
use crate::wire::{HostStatement, MAX_REPLY_BYTES, ONCE, Wire};

/// The settings that each session gets at login. They override the role's own defaults, and
/// `RESET ALL` returns to them.
const SETTINGS: &str = "-c DateStyle=ISO -c IntervalStyle=postgres -c TimeZone=UTC \
    -c extra_float_digits=3 -c bytea_output=hex -c standard_conforming_strings=on \
    -c client_min_messages=error -c client_connection_check_interval=1s \
    -c tcp_keepalives_idle=10 -c tcp_keepalives_interval=10 -c tcp_keepalives_count=3";
/// The upper bound for the timeouts in `set_options`. The server accepts at most 24 days.
const MAX_IDLE_TIME: Duration = Duration::from_hours(20 * 24);

const BEGIN: HostStatement = ("pumphouse_begin", "BEGIN");
/// Runs before each commit. The commit must be durable, because the message is acknowledged next.
/// So this turns `synchronous_commit` on if it is off. If `$1` is true, this also undoes the
/// handler's `SET ROLE`, so that the host can write the mark.
const BEFORE_COMMIT: HostStatement = (
    "pumphouse_before_commit",
    "SELECT
        CASE WHEN pg_catalog.current_setting('synchronous_commit') OPERATOR(pg_catalog.=) 'off'
            THEN pg_catalog.set_config('synchronous_commit', 'on', true) END,
        CASE WHEN $1 THEN pg_catalog.set_config('role', NULL, true) END",
);
/// Turns `synchronous_commit` on for a handler that commits its own transactions. The setting lasts
/// until the session is reset.
const MAKE_COMMITS_DURABLE: &str = "
    SELECT pg_catalog.set_config('synchronous_commit', 'on', false)
    WHERE pg_catalog.current_setting('synchronous_commit') OPERATOR(pg_catalog.=) 'off'";
/// Whether the open transaction has changed or locked a row. PostgreSQL gives a transaction its id
/// only then.
const HAS_CHANGES: &str = "SELECT pg_catalog.pg_current_xact_id_if_assigned() IS NOT NULL";
/// With `START_RESET`, this does what `DISCARD ALL` does, but keeps prepared statements and plans.
const RESET: [HostStatement; 5] = [
    ("pumphouse_reset", "RESET ALL"),
    ("pumphouse_close", "CLOSE ALL"),
    ("pumphouse_unlisten", "UNLISTEN *"),
    ("pumphouse_discard_temp", "DISCARD TEMP"),
    ("pumphouse_discard_sequences", "DISCARD SEQUENCES"),
];
/// The first statement of a reset. The rest of the reset runs the prepared statements in `RESET`,
/// and commits. A handler could replace one of those with `PREPARE`, and so get its own SQL
/// committed. To prevent that, this statement divides by zero if `PREPARE` was used at all, and the
/// server then skips the rest. The handler can't replace this statement too, because it is prepared
/// without a name.
///
/// Returns the number of prepared statements, which shows whether the handler has removed one.
const START_RESET: &str = "
    SELECT pg_catalog.count(*),
        pg_catalog.int4div(1, CASE WHEN pg_catalog.bool_or(from_sql) THEN 0 ELSE 1 END),
        pg_catalog.set_config('role', NULL, false), pg_catalog.pg_advisory_unlock_all(),
        pg_catalog.setseed($1)
    FROM pg_catalog.pg_prepared_statement()";

pub(crate) struct DatabaseConnection {
    pub(crate) backend: Backend,
    pub(crate) role: Arc<RoleGuard>,
    /// The server and the database, for errors.
    pub(crate) location: String,
    pub(crate) opened_at: Instant,
    /// `None` until a mark is needed.
    pub(crate) marks: Option<Arc<MarkStatements>>,
    /// The longest wait for a reply. A statement may wait for a lock that another Pumphouse host
    /// held when it froze. The server frees that lock when the frozen host's transaction has been
    /// idle for too long, and this wait is longer than that.
    pub(crate) max_wait: Duration,
    /// Whether the handler may have changed tables, settings or prepared statements since the last
    /// reset. If so, the prepared statements can't be trusted, and aren't used.
    pub(crate) is_modified: bool,
    cache: StatementCache,
    is_reset_requested: bool,
}

impl DatabaseConnection {
    /// Connects to the first suitable server of the URL, and checks the role.
    pub(crate) async fn open(
        grant: &DatabaseGrant,
        roles: &Roles,
        backoff: &Arc<LoginBackoff>,
    ) -> Result<Self, DatabaseUnavailable> {
        let settings = read_settings(grant.read_url.clone()).await;
        let (mut url, tls) = settings.map_err(|it| DatabaseUnavailable::Other(it.to_string()))?;
        let location = url.location();
        let at_location = |text: String| format!("{location}: {text}");

        let max_idle_time = grant.deadline.min(MAX_IDLE_TIME / 2) * 2 + ANSWER_TIMEOUT;
        set_options(&mut url.config, max_idle_time);
        let backend = Server::try_each(&url.config, &tls, backoff, start).await;
        let mut backend =
            backend.map_err(|it| DatabaseUnavailable::Other(at_location(it.to_string())))?;
        let role = roles.admit(grant, &mut backend).await.map_err(|error| match error {
            DatabaseUnavailable::Superuser(text) => {
                DatabaseUnavailable::Superuser(at_location(text))
            }
            DatabaseUnavailable::Refused(text) => DatabaseUnavailable::Refused(at_location(text)),
            DatabaseUnavailable::Other(text) => DatabaseUnavailable::Other(at_location(text)),
        })?;

        Ok(Self {
            backend,
            role,
            location,
            opened_at: Instant::now(),
            marks: None,
            max_wait: max_idle_time * 2 + ANSWER_TIMEOUT,
            is_modified: false,
            cache: StatementCache::default(),
            is_reset_requested: false,
        })
    }

    pub(crate) fn wire(&mut self) -> &mut Wire {
        &mut self.backend.wire
    }

    /// Adds the first statement of a call to the batch.
    pub(crate) fn begin(&mut self, mode: TransactionMode, cache_generation: u64) {
        if mode == TransactionMode::Manual {
            self.wire().execute_once(MAKE_COMMITS_DURABLE, &[]);
        } else {
            self.cache.refresh(cache_generation, &mut self.backend.wire);
            self.execute(BEGIN, &[]);
        }
    }

    /// Adds one of the host's prepared statements to the batch.
    pub(crate) fn execute(&mut self, (name, text): HostStatement<'_>, values: &[&[u8]]) {
        if self.is_modified {
            self.wire().execute_once(text, values);
        } else {
            self.wire().execute(name, values);
        }
    }

    /// Ends the batch, and waits for its reply while the server is alive.
    pub(crate) async fn run(&mut self, max_bytes: usize) -> Result<Reply, WireError> {
        self.wire().end_batch();
        self.exchange(max_bytes).await?.into_result()
    }

    async fn exchange(&mut self, max_bytes: usize) -> Result<Reply, WireError> {
        let Backend { wire, server, .. } = &mut self.backend;
        tokio::select! {
            biased;
            reply = wire.exchange(max_bytes) => reply,
            () = server.address.wait_until_unresponsive(self.max_wait) => Err(WireError::Unresponsive),
        }
    }

    /// Runs a statement of the handler. Also returns whether it was prepared earlier.
    pub(crate) async fn query(
        &mut self,
        statement: &Statement,
        kind: Kind,
        mode: TransactionMode,
    ) -> Result<(Reply, bool), WireError> {
        self.is_modified |= kind == Kind::Other;
        if mode == TransactionMode::Manual {
            return Ok((self.query_manual(statement).await?, false));
        }
        let uses_cache = kind == Kind::Data && !self.is_modified;

        if uses_cache && let Some(prepared) = self.cache.find(statement) {
            let values = parameters::encode(&statement.parameters, &prepared.inferred_types);
            self.backend.wire.execute_for_handler(&prepared.name, &values);
            return Ok((self.run_for_handler().await?, true));
        }

        let cache_name = if uses_cache { self.cache.new_name(statement) } else { None };
        Ok((self.prepare_and_query(statement, cache_name).await?, false))
    }

    /// Runs a statement of a handler that manages its own transactions. This doesn't use the cache:
    /// after a change of the schema, a cached statement may fail. The host's usual remedy is to
    /// repeat the call, but here the call may already have committed something.
    async fn query_manual(&mut self, statement: &Statement) -> Result<Reply, WireError> {
        let reply = self.prepare_and_query(statement, None).await?;

        // Turn `synchronous_commit` on again, but only if the statement may have turned it off.
        // That takes a query, so doing it after every `SET` would break `SET TRANSACTION`, which
        // must come before the first query.
        let may_have_changed_durability = matches!(&*reply.tag, "RESET" | "DISCARD ALL")
            || mentions(statement.text.as_bytes(), "synchronous_commit");
        if may_have_changed_durability && reply.error.is_none() {
            self.wire().execute_once(MAKE_COMMITS_DURABLE, &[]);
            self.run(MAX_REPLY_BYTES).await?;
        }
        Ok(reply)
    }

    /// Whether the open transaction has changed or locked rows.
    pub(crate) async fn has_changes(&mut self) -> Result<bool, WireError> {
        self.wire().execute_once(HAS_CHANGES, &[]);
        Ok(self.run(MAX_REPLY_BYTES).await?.value(0) != [0])
    }

    /// Prepares and runs a statement of the handler. With a `cache_name`, the statement is also
    /// added to the cache.
    async fn prepare_and_query(
        &mut self,
        statement: &Statement,
        cache_name: Option<String>,
    ) -> Result<Reply, WireError> {
        let name = cache_name.as_deref().unwrap_or(ONCE);
        self.wire().deallocate(name);
        self.wire().prepare(name, &statement.text, &statement.parameters);

        let mut description = Reply::default();
        if parameters::needs_types(&statement.parameters) {
            self.wire().describe(name);
            description = self.run_for_handler().await?;
            if description.error.is_some() {
                return Ok(description);
            }
        }

        let values = parameters::encode(&statement.parameters, &description.parameter_types);
        self.wire().execute_for_handler(name, &values);
        let reply = self.run_for_handler().await?;

        if let Some(name) = cache_name
            && (description.was_parsed || reply.was_parsed)
        {
            self.cache.insert(name, statement, description.parameter_types);
        }
        Ok(reply)
    }

    /// Like [`run`](Self::run), but leaves the server's error in the reply.
    async fn run_for_handler(&mut self) -> Result<Reply, WireError> {
        self.wire().end_batch();
        let reply = self.exchange(MAX_REPLY_BYTES).await?;
        self.is_modified |= reply.changed_setting;
        Ok(reply)
    }

    /// Commits, and sends the session's reset in the same round trip. `reset` reads the reset's
    /// reply later.
    pub(crate) async fn commit(&mut self) -> Result<Reply, WireError> {
        self.execute(BEFORE_COMMIT, &[&[0]]);
        self.send_commit().await
    }

    /// Like [`commit`](Self::commit), after the statements that `add_last` adds. Those statements
    /// run with the role that logged in, even if the handler has used `SET ROLE`.
    pub(crate) async fn commit_after(
        &mut self,
        add_last: impl FnOnce(&mut Self),
    ) -> Result<Reply, WireError> {
        self.execute(BEFORE_COMMIT, &[&[1]]);
        add_last(self);
        self.send_commit().await
    }

    async fn send_commit(&mut self) -> Result<Reply, WireError> {
        self.wire().execute_once("COMMIT", &[]);
        self.wire().end_batch();

        self.request_reset();
        self.exchange(MAX_REPLY_BYTES).await?.into_result()
    }

    /// Rolls back, and removes the session's state. Returns whether another call can use it.
    pub(crate) async fn reset(&mut self) -> bool {
        // Only the reply to a reset that `commit` has already sent may be unread. Any other unread
        // reply belongs to an abandoned statement, which may still be running.
        if self.backend.wire.pending != usize::from(self.is_reset_requested) {
            return false;
        }
        if !self.is_reset_requested {
            if self.backend.wire.status != TransactionStatus::Idle {
                self.wire().execute_once("ROLLBACK", &[]);
            }
            self.request_reset();
        }

        let reply = timeout(ANSWER_TIMEOUT, self.wire().exchange(MAX_REPLY_BYTES)).await;
        let Ok(Ok(reply)) = reply else { return false };
        (self.is_reset_requested, self.is_modified) = (false, false);

        let for_marks = self.marks.as_ref().map_or(0, |marks| marks.all().len());
        let expected = host_statements().count() + for_marks + self.cache.count();
        reply.error.is_none()
            && self.backend.wire.status == TransactionStatus::Idle
            && reply.value(0) == (expected as u64).to_be_bytes()
    }

    fn request_reset(&mut self) {
        let wire = self.wire();
        wire.deallocate(ONCE);
        // The unnamed statement is `START_RESET`. Its parameter is a new seed for `random()`.
        wire.execute("", &[&rand::random::<f64>().to_be_bytes()]);
        for (name, _) in RESET {
            wire.execute(name, &[]);
        }
        wire.end_batch();
        self.is_reset_requested = true;
    }
}

fn host_statements() -> impl Iterator<Item = HostStatement<'static>> {
    [BEGIN, BEFORE_COMMIT].into_iter().chain(RESET)
}

fn set_options(config: &mut Config, max_idle_time: Duration) {
    let options = format!(
        "{} {SETTINGS} -c idle_in_transaction_session_timeout={limit} -c tcp_user_timeout={limit}",
        config.get_options().unwrap_or_default(),
        limit = max_idle_time.as_millis(),
    );
    config.options(options);

    if config.get_application_name().is_none() {
        config.application_name("pumphouse handler");
    }
}

async fn start(server: Arc<Server>) -> Result<Backend, TextError> {
    let only_reads = server.config().get_target_session_attrs() == TargetSessionAttrs::ReadOnly;
    let mut backend = Backend::start(server).await?;
    if backend.is_read_only && !only_reads {
        return Err(TextError::new(
            "the database is read-only; if the handler only reads, add \
            `target_session_attrs=read-only` to the URL",
        ));
    }
    if only_reads && !backend.is_read_only {
        return Err(TextError::new(
            "the database isn't read-only, as `target_session_attrs` requires",
        ));
    }

    for (name, text) in host_statements().chain([("", START_RESET)]) {
        backend.wire.prepare(name, text, &[]);
    }
    backend.wire.run().await.map_err(TextError::new)?;
    Ok(backend)
}
