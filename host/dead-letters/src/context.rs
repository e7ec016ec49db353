//! The state that all dead-letter jobs and queries of a host share, with their common lookups.

use std::collections::{HashMap, HashSet};
use std::error::Error;
use std::sync::Arc;

use futures_util::Stream;
use futures_util::stream::FuturesUnordered;
use parking_lot::Mutex;
use pumphouse_contract::Clock;
use pumphouse_contract::message_memory::MessageMemory;
use pumphouse_contract::ports::{UnsentKey, UnsentStore};
use pumphouse_contract::store::{KeyStore, StoreError};
use pumphouse_store::Store;
use pumphouse_store::dead_letters::{DeadLetter, Entry, EntryState, Filter, Index, Owner, Query};
use pumphouse_store::tokens::Tokens;
use pumphouse_store::unsent::QueuedUnsent;

use crate::catalog::{Catalog, DestinationInfo};
use crate::overflow::Overflow;

/// The brokers' counts, by destination.
pub(crate) type Depths = HashMap<String, Option<u64>>;

/// How many destinations one job reads at a time.
pub(crate) const MAX_CONCURRENT_DESTINATIONS: usize = 16;
/// How many entries one request reads from the index. A long read would delay the recording of new
/// rejections.
pub(crate) const PAGE_SIZE: usize = 1_000;

pub(crate) const NO_ROOM: &str = "the host has no room for its message; select fewer dead letters \
    and add --scan, or free space in host.state";

/// `Context::bookkeeping` gets a quarter of the host's memory, for all passes together. A single
/// pass may use half of that quarter.
const BOOKKEEPING_DIVISOR: u64 = 4;

/// The result of a step that needs a broker or the index. An error ends the job or the pass.
pub(crate) type JobResult<T = ()> = Result<T, Box<dyn Error + Send + Sync>>;

pub(crate) struct Context {
    pub(crate) index: Arc<dyn Index>,
    /// The messages that jobs need, but that the index had no room for.
    pub(crate) overflow: Mutex<Overflow>,
    pub(crate) catalog: Arc<dyn Catalog>,
    pub(crate) clock: Arc<dyn Clock>,
    /// Holds the locks that let only one job at a time read a destination.
    pub(crate) keys: Arc<dyn KeyStore>,
    pub(crate) tokens: Arc<dyn Tokens>,
    unsent: QueuedUnsent,
    /// The memory budget for the notes that passes keep about each dead letter that they have seen.
    pub(crate) bookkeeping: MessageMemory,
}

impl Context {
    pub(crate) fn new(
        store: &Store,
        catalog: Arc<dyn Catalog>,
        clock: Arc<dyn Clock>,
        host_memory: u64,
    ) -> Self {
        let bookkeeping = usize::try_from(host_memory / BOOKKEEPING_DIVISOR).unwrap_or(usize::MAX);
        let (index, keys) = (store.dead_letters.clone(), store.keys.clone());
        Self {
            index,
            overflow: Mutex::default(),
            catalog,
            clock,
            keys,
            tokens: store.tokens.clone(),
            unsent: QueuedUnsent(store.queues.clone()),
            bookkeeping: MessageMemory::with_capacity(bookkeeping),
        }
    }

    /// The tenant whose subscriptions use a destination. `None` if several tenants use it.
    pub(crate) fn tenant_of(&self, destination: &DestinationInfo) -> Option<String> {
        if destination.has_several_tenants {
            return None;
        }
        let target = destination.subscriptions.iter().find_map(|name| self.catalog.target(name))?;
        Some(target.tenant().to_owned())
    }

    /// The destinations that only this tenant's subscriptions use.
    pub(crate) fn owner(&self, tenant: &str) -> Owner {
        let mut destinations = self.catalog.destinations_of(tenant);
        destinations.retain(|it| self.tenant_of(it).as_deref() == Some(tenant));
        let destinations = destinations.into_iter().map(|it| it.name).collect();
        Owner { tenant: tenant.to_owned(), destinations }
    }

    /// Call this before a query or a job. The operator's may concern any tenant.
    pub(crate) async fn prepare(&self, filter: &Filter) -> Result<(), StoreError> {
        if filter.owner.is_some() { Ok(()) } else { self.catalog.find_sleeping().await }
    }

    /// The destinations in the configuration that a filter may concern.
    pub(crate) fn destination_names_for(&self, filter: &Filter) -> HashSet<String> {
        match &filter.owner {
            Some(owner) => owner.destinations.iter().cloned().collect(),
            None => self.destination_names(),
        }
    }

    pub(crate) fn query_for(&self, filter: &Filter) -> Query {
        let configured = Vec::from_iter(self.destination_names_for(filter));
        Query { filter: filter.clone(), configured }
    }

    /// The dead letter with this id, if the index or `overflow` has its message. Unlike
    /// `Index::get`, this doesn't accept the id of the original message.
    pub(crate) async fn letter(&self, id: &str) -> Result<Option<DeadLetter>, StoreError> {
        match self.index.get(id.to_owned()).await? {
            Some(letter) if letter.entry.id == id => Ok(Some(letter)),
            _ => Ok(self.overflow.lock().get(id).cloned()),
        }
    }

    /// The destinations that may have dead letters that match the filter. `with_matches` names the
    /// destinations for which the index already lists a match. `depths` must cover the unused ones.
    pub(crate) fn destinations_for(
        &self,
        filter: &Filter,
        with_matches: &HashSet<String>,
        depths: &Depths,
    ) -> Vec<DestinationInfo> {
        // In two cases, no destination outside `with_matches` can match. A filter for missing dead
        // letters selects only from the index. And a group never spans destinations, so one match
        // shows where all of them are.
        let is_located = filter.missing || (filter.group.is_some() && !with_matches.is_empty());
        let may_match = |subscription: &String| {
            let has_handler =
                |name| self.catalog.target(subscription).is_some_and(|it| it.has_handler(name));
            filter.subscription.as_ref().is_none_or(|wanted| wanted == subscription)
                && filter.handler.as_deref().is_none_or(has_handler)
        };

        let mut destinations = self.visible_destinations(filter, with_matches);
        destinations.retain(|destination| {
            // The subscriptions that filled an unused destination may have had any name.
            let may_have_more = match destination.is_unused {
                true => depths.get(&destination.name).is_some_and(|depth| *depth > Some(0)),
                false => destination.subscriptions.iter().any(may_match),
            };
            with_matches.contains(&destination.name) || (!is_located && may_have_more)
        });
        if let Some(owner) = &filter.owner {
            destinations.retain(|destination| owner.destinations.contains(&destination.name));
        }
        destinations
    }

    /// Removes the messages that a dead letter's committed transaction couldn't publish.
    pub(crate) async fn remove_unsent(&self, entry: &Entry) -> Result<(), StoreError> {
        let (Some(handler), true) = (&entry.handler, entry.is_committed) else { return Ok(()) };
        let Some(letter) = self.letter(&entry.id).await? else { return Ok(()) };
        self.unsent.remove(&UnsentKey::new(handler, &entry.message_id, &letter.message.body)).await
    }

    /// Asks for these destinations' depths concurrently, so that a broker that hangs can't hold up
    /// the others.
    pub(crate) fn depths(
        &self,
        names: impl IntoIterator<Item = String>,
    ) -> impl Stream<Item = (String, Option<u64>)> {
        FuturesUnordered::from_iter(names.into_iter().map(|name| async move {
            let depth = self.catalog.depth(&name).await;
            (name, depth)
        }))
    }

    /// Those of the filter's tenant, or else [`Self::destinations_with_former`].
    pub(crate) fn visible_destinations(
        &self,
        filter: &Filter,
        names: &HashSet<String>,
    ) -> Vec<DestinationInfo> {
        match &filter.owner {
            Some(owner) => self.catalog.destinations_of(&owner.tenant),
            None => self.destinations_with_former(names),
        }
    }

    /// The configured destinations, followed by those in `names` that were renamed or removed.
    pub(crate) fn destinations_with_former(&self, names: &HashSet<String>) -> Vec<DestinationInfo> {
        let configured = self.destination_names();
        let mut former = Vec::from_iter(names.difference(&configured));
        former.sort();

        // The configuration no longer says which tenants used it, so assume that it was shared.
        let describe = |name: &String| DestinationInfo {
            name: name.clone(),
            has_several_tenants: true,
            ..DestinationInfo::default()
        };
        self.catalog.destinations().into_iter().chain(former.into_iter().map(describe)).collect()
    }

    /// The destinations in the configuration. The index may still have entries of others.
    pub(crate) fn destination_names(&self) -> HashSet<String> {
        self.catalog.destinations().into_iter().map(|destination| destination.name).collect()
    }

    /// Visits the entries of one destination or of all, oldest first.
    ///
    /// The dead letters of a renamed or removed destination appear as `Missing`, so that an
    /// operator can still export or erase the index's copies. The stored state doesn't change, so
    /// they appear as `Waiting` again if the destination's name returns to the configuration.
    pub(crate) async fn for_each_entry(
        &self,
        destination: Option<&str>,
        mut visit: impl FnMut(Entry),
    ) -> Result<(), StoreError> {
        let configured = self.destination_names();
        let mut after = None;
        loop {
            let page = self.index.page(destination.map(str::to_owned), after, PAGE_SIZE).await?;
            after = page.get(PAGE_SIZE - 1).map(|last| last.id.clone());

            for mut entry in page {
                if entry.state == EntryState::Waiting && !configured.contains(&entry.destination) {
                    entry.state = EntryState::Missing;
                }
                visit(entry);
            }

            if after.is_none() {
                return Ok(());
            }
        }
    }
}
