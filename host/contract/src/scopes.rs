//! Lets a renamed subscription keep its marks (S-5).
//!
//! A mark's scope contains the name of its subscription. Marks can't be moved to another scope,
//! because the shared store has only their hashes, and other hosts may still write to the old one.
//! So a scope keeps the subscription's *first name*, and a record next to the marks says which
//! subscription uses that scope now. The states of several handlers have such scopes too, whose
//! records are those of the handler `TENANT/*`.

use crate::store::StoreResult;

/// A subscription that deduplicates, as far as it matters for recognizing it again.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScopeOwner {
    /// Its current name.
    pub name: String,
    /// Identifies its source and its consumer group.
    pub source: String,
}

/// Says which subscription uses one of a handler's scopes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScopeRecord {
    /// The subscription's name in the scope.
    pub first_name: String,
    /// The subscription that has last used the scope.
    pub owner: ScopeOwner,
}

/// Keeps the records of scopes: in the store, or in the handler's database if that has the marks.
pub trait Scopes: Send + Sync {
    /// The records of a handler, which is given by its full name.
    fn list<'a>(&'a self, handler: &'a str) -> StoreResult<'a, Vec<ScopeRecord>>;

    /// Adds a record, or replaces the handler's record with the same first name.
    fn save<'a>(&'a self, handler: &'a str, record: &'a ScopeRecord) -> StoreResult<'a, ()>;
}

/// Returns the first name of `subscription`. `configured` are all subscriptions that deduplicate
/// for the handler of `records`, including this one.
///
/// No two of them get the same scope, because a key may occur in two sources, and the second
/// message would be skipped. They may ask in any order, and save their records in between.
#[must_use]
pub fn first_name(
    subscription: &ScopeOwner,
    configured: &[ScopeOwner],
    records: &[ScopeRecord],
) -> String {
    // A subscription may be unchanged, be renamed, or have another source.
    let matches: [fn(&ScopeOwner, &ScopeOwner) -> bool; 3] =
        [|a, b| a == b, |a, b| a.source == b.source, |a, b| a.name == b.name];

    let mut free = Vec::from_iter(records);
    free.sort_by_key(|record| &record.first_name);
    let mut waiting = Vec::from_iter(configured);
    for is_match in matches {
        for owner in std::mem::take(&mut waiting) {
            match free.extract_if(.., |record| is_match(&record.owner, owner)).next() {
                Some(record) if owner == subscription => return record.first_name.clone(),
                Some(_) => {}
                None => waiting.push(owner),
            }
        }
    }

    // The subscription is new, or its marks are older than the records. A renamed subscription may
    // still use the scope with its name.
    let mut name = subscription.name.clone();
    while records.iter().any(|record| record.first_name == name) {
        name.push('+');
    }
    name
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Starts subscriptions such as `a:orders` one after another, and returns their first names.
    fn start(records: &mut Vec<ScopeRecord>, subscriptions: &str) -> String {
        let pairs = subscriptions.split(' ').filter_map(|pair| pair.split_once(':'));
        let configured = Vec::from_iter(
            pairs.map(|(name, source)| ScopeOwner { name: name.into(), source: source.into() }),
        );

        let names = configured.iter().map(|owner| {
            let first_name = first_name(owner, &configured, records);
            records.retain(|record| record.first_name != first_name);
            records.push(ScopeRecord { first_name: first_name.clone(), owner: owner.clone() });
            first_name
        });
        Vec::from_iter(names).join(" ")
    }

    #[test]
    fn s_5_a_scope_follows_its_subscription_and_is_never_shared() {
        for (configurations, expected) in [
            (&["a:1", "b:1", "c:1"][..], "a"),
            (&["a:1", "b:1", "b:2"], "a"),
            (&["a:1", "b:2"], "b"),
            (&["a:1 b:2", "b:1 a:2"], "a b"),
            (&["a:1", "a:2 b:1"], "a+ a"),
            (&["a:1", "a:2", "a:2 b:1"], "a b"),
            (&["a:1 b:1"], "a b"),
            (&["a:1 b:1", "c:1 a:1"], "b a"),
        ] {
            let mut records = Vec::new();
            let results = Vec::from_iter(configurations.iter().map(|it| start(&mut records, it)));
            assert_eq!(results.last().unwrap(), expected, "{configurations:?}");
            let again = start(&mut records, configurations.last().unwrap());
            assert_eq!(again, expected, "{configurations:?}, after a restart");
        }
    }
}
