//! Builds the transactions of all connections from savepoints in the call's one real transaction.
//!
//! Statements run in *segments*: a segment is the work between one savepoint and the next. Each
//! belongs to one transaction, so we know whose work a rollback would undo. Only opening a segment
//! and rolling back cost a round trip.
//!
//! ```text
//! the program        the server
//! a.execute(first)   SAVEPOINT pumphouse_0, first     a segment of a's transaction
//! a.commit()
//! b.execute(second)  SAVEPOINT pumphouse_1, second    a segment of b's transaction
//! b.rollback()       ROLLBACK TO pumphouse_1
//! ```
//!
//! The server can only undo everything after a savepoint. If `a` rolled back after `second`, it
//! would undo b's change too, so the call fails instead.

use std::collections::BTreeMap;

use crate::errors::{NOT_SUPPORTED, Result, error};
use crate::server::Server;
use crate::settings::ServerSettings;
use crate::statement::Effect;
use crate::visibility::{Claims, Visibility};

/// The server holds a lock for each savepoint, so they must not pile up. Releasing savepoints
/// *joins* their segments into one. To save round trips, we wait until this many can be joined.
const JOINED_SEGMENTS: usize = 32;

/// The server gives an id to the transaction and to each open savepoint, up to the last one that
/// has written, and holds a lock on each id.
const COUNT_IDS: &str = "
    SELECT CASE WHEN pg_catalog.pg_current_xact_id_if_assigned() IS NULL THEN 0 ELSE (
        SELECT pg_catalog.count(*) FROM pg_catalog.pg_locks
        WHERE pid = pg_catalog.pg_backend_pid() AND locktype = 'transactionid'
    ) END";

/// The owner of statements that nothing can roll back. Transactions' numbers start at 1.
const NO_TRANSACTION: u64 = 0;

const CONFLICT: &str = "can't roll back, because that would also undo the later work of another \
    connection; all connections share one transaction, so finish one's changes before another's begin";

struct Segment {
    /// The number of its transaction. `None` if a rollback has emptied it, so that any transaction
    /// can use it next.
    owner: Option<u64>,
    /// Later segments have higher numbers. Unlike an index, it stays valid if segments are joined
    /// or undone.
    number: u64,
    effect: Effect,
}

struct Open {
    /// Where a rollback can lead, as the number of the first segment to undo: the transaction's
    /// start, and then its named savepoints.
    points: Vec<u64>,
    /// Whether other connections must not see its changes.
    is_isolated: bool,
}

#[derive(Default)]
pub(crate) struct Savepoints {
    /// The segment at index 0 begins at the savepoint `pumphouse_0`, and so on.
    segments: Vec<Segment>,
    next_number: u64,
    /// By the transaction's number.
    open: BTreeMap<u64, Open>,
    /// Whether a statement in the last segment has failed. The server then takes only a rollback.
    has_failed: bool,
    visibility: Visibility,
    /// The transaction that has last written, unless `visibility` has counted that.
    uncounted_writer: Option<u64>,
}

impl Savepoints {
    pub(crate) fn begin(&mut self, transaction: u64, is_isolated: bool) {
        self.open.insert(transaction, Open { points: vec![self.next_number], is_isolated });
    }

    /// Keeps the transaction's start and `count` of its savepoints.
    pub(crate) fn keep_points(&mut self, transaction: u64, count: usize) {
        self.open.entry(transaction).and_modify(|open| open.points.truncate(count + 1));
    }

    pub(crate) fn add_point(&mut self, transaction: u64) {
        self.open.entry(transaction).and_modify(|open| open.points.push(self.next_number));
    }

    pub(crate) fn end(&mut self, transaction: u64) {
        self.open.remove(&transaction);
        self.visibility.forget(transaction);
    }

    /// Whether a rollback of an open transaction could reach the next statement.
    pub(crate) fn has_open_segments(&self) -> bool {
        self.segments.iter().rev().any(|segment| self.open_owner(segment).is_some())
    }

    /// Lets the next statement run without a savepoint. Only if there are no open segments.
    pub(crate) fn skip_segment(&mut self) {
        if let Some(last) = self.segments.last_mut() {
            last.owner = Some(NO_TRANSACTION);
        }
    }

    /// Makes the last segment one of this transaction, in which its next statement can run.
    pub(crate) async fn enter(
        &mut self,
        server: Server<'_>,
        settings: &mut ServerSettings,
        transaction: u64,
    ) -> Result<()> {
        let point = self.open.get(&transaction).and_then(|open| open.points.last().copied());
        let last = self.segments.last().filter(|last| last.owner == Some(transaction));
        if last.is_some_and(|last| Some(last.number) >= point) {
            return Ok(());
        }
        if last.is_none() {
            self.leave(server, settings, transaction).await?;
        }

        // Otherwise, committed writes could later count as this transaction's.
        if self.uncounted_writer.is_some_and(|writer| writer != transaction)
            && self.is_isolated(transaction)
        {
            self.compare(server, transaction, Claims::default()).await?;
        }

        if self.segments.pop_if(|last| last.owner.is_none()).is_none() {
            self.join_segments(server).await?;
            server.execute(&format!("SAVEPOINT pumphouse_{}", self.segments.len())).await?;
        }
        let segment = Segment {
            owner: Some(transaction),
            number: self.next_number,
            effect: Effect::default(),
        };
        self.segments.push(segment);
        self.next_number += 1;
        Ok(())
    }

    /// Finds out what the last segment has done, before the transaction `next` runs.
    async fn leave(
        &mut self,
        server: Server<'_>,
        settings: &mut ServerSettings,
        next: u64,
    ) -> Result<()> {
        // A failed transaction can only roll back, and every rollback undoes its last segment.
        if self.has_failed {
            self.undo_from(server, settings, self.segments.len().saturating_sub(1)).await?;
        }
        if !self.has_open_segments() {
            return Ok(());
        }

        self.resolve(server).await?;
        let last = self.segments.iter().rev().find_map(|segment| segment.owner);
        if let Some(owner) = last.filter(|owner| *owner != next && self.is_isolated(*owner))
            && self.has_claims(owner)
        {
            self.compare(server, owner, self.claims_of(owner)).await?;
        }
        Ok(())
    }

    /// A failure outside of a segment can't be undone, and fails every later statement.
    pub(crate) fn record_failure(&mut self, is_in_segment: bool) {
        self.has_failed |= is_in_segment;
    }

    /// Records a statement that has succeeded. Fails if it has ignored another connection's
    /// uncommitted changes, or its locks.
    pub(crate) async fn record(
        &mut self,
        server: Server<'_>,
        transaction: u64,
        effect: Effect,
    ) -> Result<()> {
        if let Some(last) = self.segments.last_mut() {
            last.effect.add(effect);
        }
        if effect.changes || effect.may_change {
            self.uncounted_writer = Some(transaction);
        }
        if !self.visibility.must_watch(transaction) {
            return Ok(());
        }

        let Some(problem) = self.compare(server, transaction, self.claims_of(transaction)).await?
        else {
            return Ok(());
        };
        let message = format!(
            "the statement {problem}; all connections share one transaction, so commit first, or \
             use that connection"
        );
        Err(error(NOT_SUPPORTED, message))
    }

    async fn compare(
        &mut self,
        server: Server<'_>,
        transaction: u64,
        claims: Claims,
    ) -> Result<Option<String>> {
        self.uncounted_writer = None;
        self.visibility.compare(server, transaction, claims).await
    }

    /// Asks the server whether the segments' functions have changed anything. The answer is exact
    /// for the last segment. An earlier one counts as changed if a later one is.
    pub(crate) async fn resolve(&mut self, server: Server<'_>) -> Result<()> {
        let is_unknown = |it: &Segment| it.effect.may_change && !it.effect.changes;
        if self.has_failed || !self.segments.iter().rev().any(is_unknown) {
            return Ok(());
        }

        let ids = server.ask(COUNT_IDS, Vec::new()).await?.and_then(|it| it.parse().ok());
        for (index, Segment { effect, .. }) in self.segments.iter_mut().enumerate() {
            effect.changes |= effect.may_change && index + 2 <= ids.unwrap_or(usize::MAX);
            effect.may_change = false;
        }
        Ok(())
    }

    /// Call [`Self::resolve`] first to include the changes of functions.
    pub(crate) fn has_changes(&self, transaction: u64) -> bool {
        self.segments.iter().rev().any(|it| it.owner == Some(transaction) && it.effect.changes)
    }

    fn has_locks(&self, transaction: u64) -> bool {
        self.segments.iter().rev().any(|it| it.owner == Some(transaction) && it.effect.locks)
    }

    fn has_claims(&self, transaction: u64) -> bool {
        self.has_changes(transaction) || self.has_locks(transaction)
    }

    fn claims_of(&self, transaction: u64) -> Claims {
        let changes = self.is_isolated(transaction);
        Claims { changes, locks: changes && self.has_locks(transaction) }
    }

    /// Undoes the transaction's work since its last point.
    pub(crate) async fn roll_back(
        &mut self,
        server: Server<'_>,
        settings: &mut ServerSettings,
        transaction: u64,
    ) -> Result<()> {
        let Some(start) = self.find_start(transaction) else { return Ok(()) };

        let is_foreign = |it: &&Segment| it.owner.is_some_and(|owner| owner != transaction);
        if self.segments.iter().skip(start).any(|it| is_foreign(&it)) {
            self.resolve(server).await?;
        }
        let mut foreign = self.segments.iter().skip(start).filter(is_foreign);
        if foreign.any(|it| it.effect.changes || (it.effect.holds && self.open_owner(it).is_some()))
        {
            return Err(error(NOT_SUPPORTED, CONFLICT));
        }

        self.undo_from(server, settings, start).await?;
        if !self.has_claims(transaction) {
            self.visibility.forget(transaction);
        }
        Ok(())
    }

    /// The index of the earliest segment that a rollback must undo. A segment that has changed
    /// nothing can stay if another transaction's follows, so a mere reader causes no conflict.
    fn find_start(&self, transaction: u64) -> Option<usize> {
        let point = *self.open.get(&transaction)?.points.last()?;
        let (mut start, mut has_seen_other) = (None, false);
        for (index, segment) in self.segments.iter().enumerate().rev() {
            if segment.number < point {
                break;
            } else if segment.owner != Some(transaction) {
                has_seen_other |= segment.owner.is_some();
            } else if segment.effect.changes || !has_seen_other {
                start = Some(index);
            }
        }
        start
    }

    async fn undo_from(
        &mut self,
        server: Server<'_>,
        settings: &mut ServerSettings,
        index: usize,
    ) -> Result<()> {
        server.execute(&format!("ROLLBACK TO pumphouse_{index}")).await?;
        settings.forget_all();
        self.segments.truncate(index);
        self.segments.push(Segment {
            owner: None,
            number: self.next_number,
            effect: Effect::default(),
        });
        self.has_failed = false;
        Ok(())
    }

    /// Joins the last segments if every rollback would undo either all of them or none.
    async fn join_segments(&mut self, server: Server<'_>) -> Result<()> {
        let Some(first) = self.segments.len().checked_sub(JOINED_SEGMENTS) else { return Ok(()) };
        let scope_of = |segment: &Segment| {
            let points = &self.open_owner(segment)?.points;
            Some((segment.owner, points.partition_point(|point| *point <= segment.number)))
        };
        let mut scopes = self.segments.iter().skip(first).map(scope_of);
        let scope = scopes.next();
        if !scopes.all(|other| Some(other) == scope) {
            return Ok(());
        }

        // Releasing a savepoint also releases all later ones.
        server.execute(&format!("RELEASE pumphouse_{}", first + 1)).await?;
        let released = self.segments.split_off(first + 1);
        if let Some(joined) = self.segments.last_mut() {
            released.iter().for_each(|segment| joined.effect.add(segment.effect));
        }
        Ok(())
    }

    fn open_owner(&self, segment: &Segment) -> Option<&Open> {
        self.open.get(&segment.owner?)
    }

    fn is_isolated(&self, transaction: u64) -> bool {
        self.open.get(&transaction).is_some_and(|open| open.is_isolated)
    }
}
