//! The steps that erase any tenant, whether it was in a file or on a plan.

use pumphouse_contract::store::StoreError;
use pumphouse_store::unsent;

use super::Services;

const ERASED_PER_REQUEST: usize = 1_000;

/// Erases a tenant's log lines, dead letters, charts and marks. Returns whether it had any lines or
/// dead letters.
pub(crate) async fn erase_messages(services: &Services, tenant: &str) -> Result<bool, StoreError> {
    let store = &services.store;
    let had_lines = store.logs.erase_tenant(tenant.to_owned()).await?;
    let had_unsent = empty_queues(services, &unsent::owner_name(tenant)).await?;
    let had_queues = empty_queues(services, tenant).await?;
    let had_letters = store.dead_letters.erase_tenant(tenant.to_owned()).await?;
    store.dead_letters.erase_deleted().await?;

    services.erase_activity(tenant);
    store.tenants.erase_activity(tenant.to_owned()).await?;
    Ok(had_lines || had_unsent || had_queues || had_letters)
}

/// Returns whether the tenant's queues in the store had any messages.
async fn empty_queues(services: &Services, tenant: &str) -> Result<bool, StoreError> {
    let queues = &services.store.queues;
    let mut position = 0;
    loop {
        let page = queues.page(tenant.to_owned(), position, ERASED_PER_REQUEST).await?;
        let Some(last) = page.last() else { return Ok(position > 0) };
        position = last.position;
        let ids = page.into_iter().map(|queued| queued.message.id).collect();
        queues.remove(tenant.to_owned(), ids).await?;
    }
}
