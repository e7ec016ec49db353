-- `Entry::group_id` and `Entry::cause_hash`.
ALTER TABLE entries ADD COLUMN group_id TEXT NOT NULL DEFAULT '';
ALTER TABLE entries ADD COLUMN cause_hash INTEGER NOT NULL DEFAULT 0;

-- Has all that a summary needs, unless it filters by text.
CREATE INDEX entries_by_group
ON entries (destination, state, group_id, cause_hash, rejected_at, subscription, handler, reason);
