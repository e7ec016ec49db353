"""Builds the transactions of all connections from savepoints in the call's one real transaction.

Each `Connection` believes that it has its own transaction. Its statements run in *segments*: a segment is the work
between one savepoint and the next. Each segment belongs to one connection's transaction, so we know whose work a
rollback would undo. Only opening a segment and rolling back cost a round trip; a commit costs none.

    the handler        the server
    a.execute(first)   SAVEPOINT pumphouse_0, first     a segment of a's transaction
    a.commit()
    b.execute(second)  SAVEPOINT pumphouse_1, second    a segment of b's transaction
    b.rollback()       ROLLBACK TO pumphouse_1

The server can only undo everything after a savepoint. If `a` didn't commit, and rolled back after `second`, it would
silently undo b's change too. We raise an error instead, and the call fails.
"""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Optional

import pumphouse

from . import errors
from .parameters import Parameter
from .settings import ROLES, parse_change
from .types import TEXT

#: The server holds a lock for each open savepoint, so they must not pile up. Releasing savepoints *joins* their
#: segments into one. To save round trips, we wait until this many segments can be joined, and do that with one
#: statement.
RELEASE_BATCH = 32

#: The words by which a `SELECT` changes or locks something. We miss changes that a function in the database makes.
CHANGE = re.compile(r"\b(?:INSERT|UPDATE|DELETE|INTO|CREATE|SHARE|PG_\w*ADVISORY\w*|PG_NOTIFY|SET_CONFIG)\b", re.I)

CONFLICT = (
    "can't roll back, because that would also undo the later changes of another connection; "
    "all connections share one transaction, so use only one, or finish one's changes before another's begin"
)
FAILED_COMMIT = (
    "can't commit after a failed statement, so the earlier changes were rolled back; "
    "put a statement that may fail into `with connection.transaction():`"
)


@dataclass
class Segment:
    #: The transaction whose statements are in the segment. None if a rollback has emptied the segment, in which case
    #: the next statement of any transaction can use it.
    owner: Optional["Transaction"]
    #: Later segments have higher numbers. Unlike an index in `segments`, it stays valid when segments are joined or
    #: undone.
    number: int
    has_changes: bool = False


class Savepoints:
    """The savepoints of one call. The host forgets this object when the call ends."""

    def __init__(self):
        #: The segment at index 0 begins at the savepoint `pumphouse_0`, and so on.
        self.segments: list[Segment] = []
        self.next_number = 0
        #: Set if a rollback was impossible. The call must not be committed then.
        self.error: errors.Error | None = None

    def enter(self, owner: "Transaction", min_number: int) -> Segment:
        """Returns the segment for the owner's next statement, after opening a new one if necessary.

        A segment with a number below `min_number` won't do. It began before a savepoint that the handler has named, so
        a rollback to that savepoint would undo too much.
        """
        last = self.segments[-1] if self.segments else None
        if last and last.owner is owner and last.number >= min_number:
            return last

        if last and last.owner is None:
            # A rollback has left its savepoint on the server, so we use that again.
            self.segments.pop()
        else:
            self.release_unneeded()
            query(f"SAVEPOINT pumphouse_{len(self.segments)}")
        self.segments.append(Segment(owner, self.next_number))
        self.next_number += 1
        return self.segments[-1]

    def release_unneeded(self):
        """Joins the last segments if every rollback would undo either all of them or none."""
        batch = self.segments[-RELEASE_BATCH:]
        if len(batch) == RELEASE_BATCH and len({it.owner and it.owner.scope_of(it) for it in batch}) == 1:
            # Releasing a savepoint also releases all later ones. Their work becomes part of the batch's first segment.
            second = len(self.segments) - RELEASE_BATCH + 1
            query(f"RELEASE pumphouse_{second}")
            batch[0].has_changes = any(it.has_changes for it in batch)
            del self.segments[second:]

    def roll_back(self, owner: "Transaction", min_number: int):
        """Undoes the owner's segments from this number on."""
        # Searches backwards for the earliest segment to undo. A segment that has only read needs no undoing, so we
        # leave it if another transaction's segment follows. Otherwise a mere reader would cause a conflict.
        start, has_seen_other = None, False
        for index, segment in reversed(list(enumerate(self.segments))):
            if segment.number < min_number:
                break
            if segment.owner is not owner:
                has_seen_other |= segment.owner is not None
            elif segment.has_changes or not has_seen_other:
                start = index
        if start is None:
            return

        if any(it.has_changes and it.owner is not owner for it in self.segments[start:]):
            self.error = errors.NotSupportedError(CONFLICT)
            raise self.error
        query(f"ROLLBACK TO pumphouse_{start}")
        self.segments[start:] = [Segment(None, self.next_number)]


class Transaction:
    """What a connection regards as its transaction."""

    def __init__(self):
        host = pumphouse._host
        if not host.is_in_call:
            raise errors.InterfaceError(
                "statements can't run while the handler is imported, or in background work; run them in its function"
            )
        self.savepoints = host.savepoints = host.savepoints or Savepoints()
        self.first_number = self.savepoints.next_number

        #: The savepoints that the user has named, each with the number of its first segment.
        self.named: list[tuple[str, int]] = []
        #: The values that `SET LOCAL` has replaced. The server would restore them only at the end of the call, so
        #: `commit` restores them.
        self.replaced_settings: dict[str, str | None] = {}
        self.has_ended = False
        self.has_failed = False

    @property
    def is_open(self) -> bool:
        """A connection may outlive its call, but its transaction doesn't: the next call has other `savepoints`.

        Background work sees no open transaction, so it can neither join nor end that of the current message.
        """
        host = pumphouse._host
        return not self.has_ended and self.savepoints is host.savepoints and host.is_in_call

    @property
    def has_changes(self) -> bool:
        return any(it.owner is self and it.has_changes for it in self.savepoints.segments)

    def scope_of(self, segment: Segment) -> tuple | None:
        """Returns a value that is equal for segments that can only be undone together.

        The value is this transaction, and the count of its named savepoints before the segment. Once the transaction
        has ended, it can undo nothing, and the value is None.
        """
        return None if self.has_ended else (self, sum(number <= segment.number for _, number in self.named))

    def run(self, statement: str, parameters: list[Parameter]):
        change = parse_change(statement, parameters)
        if change is None:
            return self.send(statement, parameters)

        if change.is_local:
            [[value]] = self.send("SELECT current_setting($1, true)", [(TEXT, change.name)]).rows
            result = self.send(statement, parameters)
            self.replaced_settings.setdefault(change.name, value)
            return result

        # A plain `SET` outlasts the transaction, even after a `SET LOCAL` of the same setting. So `commit` must not
        # restore the old value.
        result = self.send(statement, parameters)
        for name in (self.replaced_settings.keys() - ROLES) if change.name == "all" else [change.name]:
            self.replaced_settings.pop(name, None)
        return result

    def send(self, statement: str, parameters: list[Parameter]):
        self.check_not_failed()
        segment = self.savepoints.enter(self, self.named[-1][1] if self.named else 0)
        try:
            result = query(statement, parameters)
        except errors.Error:
            self.has_failed = True
            raise

        segment.has_changes = segment.has_changes or is_change(statement, result)
        return result

    def commit(self):
        """Pretends to commit. The changes really last only if the call's transaction is committed.

        If a statement has failed, PostgreSQL would silently roll back. We roll back too, but raise if that loses
        changes.
        """
        if self.has_failed:
            had_changes = self.has_changes
            self.roll_back()
            if had_changes:
                raise errors.InFailedSqlTransaction(FAILED_COMMIT)
            return

        # Undo each `SET LOCAL`, as a real commit would. We go in reverse, because an earlier `SET LOCAL ROLE` may be
        # what permits changing the later settings.
        for name, value in reversed(self.replaced_settings.items()):
            self.send("SELECT set_config($1, $2, true)", [(TEXT, name), (TEXT, value)])
        if self.has_changes:
            pumphouse._host.report_commit()
        self.has_ended = True

    def roll_back(self):
        try:
            self.savepoints.roll_back(self, self.first_number)
        finally:
            self.has_ended = True

    def add_savepoint(self, name: str):
        self.check_not_failed()
        self.named.append((name, self.savepoints.next_number))

    def release(self, name: str):
        self.check_not_failed()
        del self.named[self.find(name) :]

    def roll_back_to(self, name: str):
        del self.named[self.find(name) + 1 :]
        self.savepoints.roll_back(self, self.named[-1][1])
        self.has_failed = False

    def find(self, name: str) -> int:
        for index in reversed(range(len(self.named))):
            if self.named[index][0] == name:
                return index
        raise errors.InvalidSavepointSpecification(f"savepoint {name!r} does not exist")

    def check_not_failed(self):
        if self.has_failed:
            raise errors.InFailedSqlTransaction("an earlier statement of this transaction has failed; call rollback()")


def is_change(statement: str, result) -> bool:
    return result.command not in ("SELECT", "SHOW") or bool(CHANGE.search(statement))


def query(statement: str, parameters: Sequence[Parameter] = ()):
    result, failure = pumphouse._host.query(statement, parameters)
    if failure:
        raise errors.from_host(failure)
    return result
