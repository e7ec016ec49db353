//! Limits the bytes of all versions of a tenant.

use std::collections::BTreeMap;

use pumphouse_contract::Timestamp;

use super::{ChangeError, Digest, HandlerChange, History, Permissions};

/// The bytes of each component in the store, by handler.
pub type ComponentSizes = BTreeMap<String, BTreeMap<Digest, u64>>;

/// A tenant's `limits.storage`, and what counts towards it when one of its handlers gets an upload.
#[derive(Debug, Clone)]
pub struct Quota {
    limit: u64,
    used_by_other_handlers: u64,
    sizes: BTreeMap<Digest, u64>,
}

impl Quota {
    /// `stored` has the sizes of the tenant's components. `upload` is the digest and the size of
    /// the new component. That size is uncompressed, because the compressed size isn't known before
    /// the upload.
    #[must_use]
    pub fn new(
        limit: u64,
        mut stored: ComponentSizes,
        handler: &str,
        upload: (Digest, u64),
    ) -> Self {
        let mut sizes = stored.remove(handler).unwrap_or_default();
        sizes.extend([upload]);

        let used_by_other_handlers = stored.values().flat_map(BTreeMap::values).sum();
        Self { limit, used_by_other_handlers, sizes }
    }

    /// Checks that the upload will fit, before the host receives it.
    ///
    /// # Errors
    /// It won't, or the change isn't possible.
    pub fn check(&self, mut history: History, change: HandlerChange) -> Result<(), ChangeError> {
        history.apply(change, &Permissions::default(), "", Timestamp(0))?;
        self.apply(&mut history)
    }

    /// Forgets this handler's oldest versions until the tenant uses at most half of its limit.
    /// Always keeps the active version, the one before it, and the version of the latest change,
    /// such as a canary. Fails if the tenant still exceeds the whole limit.
    ///
    /// The target is half of the limit, because an upload removes old versions only from its own
    /// handler. If one handler's old versions could fill the whole limit, an upload to another
    /// handler would find no room.
    pub(super) fn apply(&self, history: &mut History) -> Result<(), ChangeError> {
        let kept =
            [history.last_activation(), history.previous_activation(), history.entries.last()];
        let kept: Vec<_> = kept.into_iter().flatten().map(|entry| entry.digest.clone()).collect();

        while self.used_with(history) > self.limit / 2
            && let Some(oldest) = history.entries.iter().position(|it| !kept.contains(&it.digest))
        {
            history.forget_entry(oldest);
        }

        let (needed, limit) = (self.used_with(history), self.limit);
        if needed > limit {
            return Err(ChangeError::QuotaExceeded { needed, limit });
        }
        Ok(())
    }

    fn used_with(&self, history: &History) -> u64 {
        let sizes = history.digests().into_iter().filter_map(|digest| self.sizes.get(digest));
        self.used_by_other_handlers + sizes.sum::<u64>()
    }
}
