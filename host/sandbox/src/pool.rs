//! A pool of instances: its engine, ticker, slots and idle instances.

use std::future::poll_fn;
use std::sync::Arc;
use std::time::Instant;

use wasmtime::Engine;

use crate::engine::{self, Profile};
use crate::errors::SandboxError;
use crate::reuse::{Live, Resting};
use crate::sched::{self, Claim, Gate};
use crate::settings::SandboxSettings;
use crate::shares::Short;
use crate::tenant::Owner;
use crate::ticker::Ticker;

/// The instances of one profile.
#[derive(Debug)]
pub(crate) struct Pool {
    pub(crate) profile: Profile,
    pub(crate) engine: Engine,
    pub(crate) ticker: Ticker,
    /// Maximum number of concurrent instances.
    pub(crate) size: usize,
    /// There are `size` slots, so a call with a slot never finds the engine's pool exhausted.
    pub(crate) slots: Arc<Gate>,
    resting: Resting,
}

impl Pool {
    /// Reserves the pool and starts its ticker.
    pub(crate) fn new(profile: Profile, settings: &SandboxSettings) -> Result<Self, SandboxError> {
        let engine = engine::engine(profile, settings)?;
        let size = profile.slots(settings);
        Ok(Self {
            profile,
            ticker: Ticker::start(&engine)?,
            engine,
            size,
            slots: Arc::new(sched::slots(size)),
            resting: Resting::default(),
        })
    }

    /// Returns a slot if the tenant can have one immediately.
    pub(crate) fn try_slot(&self, owner: &Arc<Owner>) -> Option<Slot> {
        let mut claim = self.claim(owner);
        claim.try_take().then(|| Slot::new(claim, owner))
    }

    /// Waits for a slot. Drops idle instances if that helps.
    ///
    /// The future can be dropped at any time.
    pub(crate) async fn slot(&self, owner: &Arc<Owner>) -> Slot {
        let (mut claim, tenant) = (self.claim(owner), owner.tenant.id);
        poll_fn(|cx| {
            let mut polled = claim.poll_take(cx);
            // Once this call is queued, instances whose slot it could use are dropped instead of becoming idle.
            while polled.is_pending() && self.make_room(tenant) {
                polled = claim.poll_take(cx);
            }
            polled
        })
        .await;
        Slot::new(claim, owner)
    }

    fn claim(&self, owner: &Owner) -> Claim<Arc<Gate>> {
        Claim::new(self.slots.clone(), owner.tenant.id)
    }

    /// Drops the instance that was idle longest. If the tenant has reached its own limit, drops one of its instances.
    fn make_room(&self, tenant: usize) -> bool {
        let short = self.slots.short(tenant);
        self.resting.drop_oldest(|of| short == Short::All || of == tenant)
    }

    /// Takes the most recently used idle instance of a version, unless it has expired.
    pub(crate) fn wake(&self, shelf: u64) -> Option<Live> {
        self.resting.take(shelf, Instant::now())
    }

    /// Keeps an instance for a later message, unless a call waits for its slot or the version has enough idle ones.
    pub(crate) fn rest(&self, live: Live, shelf: u64, most: usize, until: Option<Instant>) {
        let tenant = live.tenant();
        self.resting.put(live, shelf, most, until, || self.slots.wanted(tenant));
    }

    /// Drops the idle instances of a version.
    pub(crate) fn clear(&self, shelf: u64) {
        self.resting.clear(|entry| entry == shelf);
    }

    /// Drops expired instances.
    pub(crate) fn sweep(&self) {
        self.resting.sweep(Instant::now());
    }

    /// Drops all idle instances.
    pub(crate) fn empty(&self) {
        self.resting.clear(|_| true);
    }
}

/// Reserves room for one instance in the pool. Dropping it releases the room.
#[derive(Debug)]
pub(crate) struct Slot {
    claim: Claim<Arc<Gate>>,
    owner: Arc<Owner>,
}

impl Slot {
    fn new(claim: Claim<Arc<Gate>>, owner: &Arc<Owner>) -> Self {
        owner.ledgers().iter().for_each(|ledger| ledger.instance_made());
        Self { claim, owner: owner.clone() }
    }

    /// The ID of the tenant.
    pub(crate) fn tenant(&self) -> usize {
        self.claim.tenant()
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.owner.ledgers().iter().for_each(|ledger| ledger.instance_dropped());
    }
}
