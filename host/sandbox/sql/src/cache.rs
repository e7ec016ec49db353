//! Remembers which of a handler's statements are prepared on one connection, so that later calls
//! needn't have them parsed again.

use std::collections::HashMap;

use pumphouse_contract::ports::Statement;
use sha2::{Digest as _, Sha256};

use crate::wire::Wire;

/// There is no eviction: a full cache accepts no more statements.
const MAX_STATEMENTS: usize = 100;
const MAX_TEXT_BYTES: usize = 8 << 10;
const MAX_PARAMETERS: usize = 100;

#[derive(Default)]
pub(crate) struct StatementCache {
    /// The statements, by the hash of their text. Keeping the texts themselves for every connection
    /// would need too much memory. One text can be prepared with several lists of parameter types.
    statements: HashMap<[u8; 32], Vec<Prepared>>,
    count: usize,
    /// The pool's count of schema changes when this cache was last emptied.
    generation: u64,
}

pub(crate) struct Prepared {
    pub(crate) name: String,
    /// The OIDs of the parameters' types, as the handler gave them.
    types: Vec<u32>,
    /// The OIDs that the server has inferred for the parameters. Empty unless encoding the
    /// parameters depends on them.
    pub(crate) inferred_types: Vec<u32>,
}

impl StatementCache {
    pub(crate) fn count(&self) -> usize {
        self.count
    }

    pub(crate) fn find(&self, statement: &Statement) -> Option<&Prepared> {
        if !is_worth_keeping(statement) {
            return None;
        }
        let mut candidates = self.statements.get(&hash(statement))?.iter();
        candidates.find(|it| it.types.iter().copied().eq(types(statement)))
    }

    /// A name for a new statement, if the cache will keep it.
    pub(crate) fn new_name(&self, statement: &Statement) -> Option<String> {
        let is_kept = self.count < MAX_STATEMENTS && is_worth_keeping(statement);
        is_kept.then(|| format!("pumphouse_{}", self.count))
    }

    pub(crate) fn insert(&mut self, name: String, statement: &Statement, inferred_types: Vec<u32>) {
        let prepared = Prepared { name, types: types(statement).collect(), inferred_types };
        self.statements.entry(hash(statement)).or_default().push(prepared);
        self.count += 1;
    }

    /// Empties the cache if the schema may have changed since it was filled. `generation` is the
    /// pool's current count of schema changes.
    pub(crate) fn refresh(&mut self, generation: u64, wire: &mut Wire) {
        if self.generation != generation {
            for prepared in self.statements.values().flatten() {
                wire.deallocate(&prepared.name);
            }
            *self = Self { generation, ..Self::default() };
        }
    }
}

/// Whether a statement is small, and likely to be used again. A statement without parameters
/// usually has its values in the text, so that text is never seen again.
fn is_worth_keeping(statement: &Statement) -> bool {
    statement.text.len() <= MAX_TEXT_BYTES
        && (1..=MAX_PARAMETERS).contains(&statement.parameters.len())
}

fn hash(statement: &Statement) -> [u8; 32] {
    Sha256::digest(&statement.text).into()
}

fn types(statement: &Statement) -> impl Iterator<Item = u32> {
    statement.parameters.iter().map(|parameter| parameter.type_oid)
}
