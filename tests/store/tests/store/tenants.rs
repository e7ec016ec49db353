//! Tests how much a tenant may keep in the stores, and how a tenant is suspended, reset and erased.

use pumphouse_store::Store;
use pumphouse_store::dead_letters::{MAX_RECORDED_BYTES, Stored};
use pumphouse_store::tenants::Suspension::{NoHost, Removed};
use pumphouse_store::tenants::TenantRecord;
use pumphouse_store::versions::HandlerChange::{self, Deploy, Setting, StartCanary};
use pumphouse_store::versions::{ChangeError, ChangeRequest, Digest, GitCommit, Quota};

use crate::common::{Hosts, job_lock, open};
use crate::dead_letters::with_body;
use crate::shared::{database, execute};
use crate::versions::{ORDERS, PLAN, get, history, put, request};

on_every_store![
    a_tenant_that_keeps_uploading_stays_within_its_quota,
    erasing_a_tenant_keeps_the_data_of_tenants_with_similar_names,
    a_suspension_and_a_reset_do_not_replace_each_other,
];

async fn a_suspension_and_a_reset_do_not_replace_each_other(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let replace = |expected, new| a.tenants.replace_suspension("acme".into(), expected, new);
    let record = async || b.tenants.list().await.unwrap().remove("acme").unwrap();

    assert_eq!(replace(None, Some(NoHost)).await, Ok(true));
    assert_eq!(replace(None, Some(Removed)).await, Ok(false));
    assert_eq!(a.tenants.add("acme".into(), TenantRecord::default()).await, Ok(false));

    a.tenants.record_reset("acme".into()).await.unwrap();
    let first = record().await;
    assert!(first.suspension == Some(NoHost) && first.reset_id.is_some(), "{first:?}");

    assert_eq!(replace(Some(NoHost), None).await, Ok(true));
    assert_eq!(record().await, TenantRecord { suspension: None, ..first });
    a.tenants.record_reset("acme".into()).await.unwrap();
    assert_ne!(record().await.reset_id, first.reset_id);
}

/// Uploads a component of 100 bytes for the tenant `acme`, whose storage limit is 800 bytes. Every
/// byte of the component is `byte`.
async fn upload(
    store: &Store,
    handler: &str,
    byte: u8,
    kind: fn(Digest, Option<GitCommit>) -> HandlerChange,
) -> Result<(), ChangeError> {
    let (versions, component) = (&store.versions, [byte; 100]);
    let (digest, history) = (Digest::of(&component), versions.history(handler).await?.value);
    let quota = Quota::new(800, versions.sizes("acme").await?, handler, (digest.clone(), 100));
    let (expected, change) = (history.desired.revision, kind(digest, None));

    quota.check(history, change.clone())?;
    put(store, handler, &component).await;
    let request = ChangeRequest { quota: Some(quota), ..request(change) };
    versions.change(handler, expected, &request).await.map(drop)
}

async fn used(store: &Store, tenant: &str) -> u64 {
    store.versions.sizes(tenant).await.unwrap().values().flat_map(|it| it.values()).sum()
}

async fn a_tenant_that_keeps_uploading_stays_within_its_quota(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    put(a, "acme2/orders", &[0; 1000]).await;

    for (handler, total) in [(ORDERS, 400), ("acme/second", 600), ("acme/third", 800)] {
        for byte in 0..6 {
            upload(a, handler, byte, Deploy).await.unwrap();
        }
        assert_eq!(used(b, "acme").await, total, "{handler}");
    }
    let exceeded = ChangeError::QuotaExceeded { needed: 900, limit: 800 };
    assert_eq!(upload(b, "acme/fourth", 0, Deploy).await, Err(exceeded));

    // Starting a canary keeps the active version (5) and the one before it (4). The older version
    // (3) is removed to make room.
    upload(b, ORDERS, 6, |digest, commit| StartCanary(digest, commit, PLAN)).await.unwrap();
    for (byte, size) in [(3, 0), (4, 100), (5, 100), (6, 100)] {
        assert_eq!(get(a, ORDERS, &Digest::of(&[byte; 100])).await.len(), size, "{byte}");
    }
    assert_eq!(upload(b, "acme/fourth", 0, Deploy).await, Ok(()));
}

async fn erasing_a_tenant_keeps_the_data_of_tenants_with_similar_names(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let (tenants, lock) = (["acme", "acme2", "Acme", "my-acme"], job_lock(a).await);
    for tenant in tenants {
        let handler = format!("{tenant}/orders");
        let digest = put(a, &handler, b"code").await;
        a.versions.change(&handler, 0, &request(Deploy(digest, None))).await.unwrap();
        let setting = request(Setting("REGION".into(), Some("eu".into())));
        a.versions.change(&format!("{tenant}/file"), 0, &setting).await.unwrap();
        put(a, &format!("{tenant}/interrupted"), b"code").await;
        a.logs.append([(handler, vec!["line".to_owned()])].into()).await.unwrap();

        a.dead_letters.record(with_body(tenant, 0, 1)).await;
        let mut unnamed = with_body(tenant, 1, 1);
        unnamed.entry.handler = None;
        a.dead_letters.add(&lock, Some(tenant), vec![unnamed]).await.unwrap();
    }

    for had_data in [true, false] {
        assert_eq!(b.versions.erase_tenant("acme").await, Ok(had_data));
        assert_eq!(b.logs.erase_tenant("acme".into()).await, Ok(had_data));
        assert_eq!(b.dead_letters.erase_tenant("acme".into()).await, Ok(had_data));
    }

    assert!(history(a).await.desired.is_withdrawn() && history(a).await.entries.is_empty());
    for tenant in tenants {
        let is_kept = [
            used(a, tenant).await > 0,
            a.versions
                .list()
                .await
                .unwrap()
                .value
                .get(&format!("{tenant}/file"))
                .unwrap()
                .has_data(),
            !a.logs.read(format!("{tenant}/orders"), 0).await.unwrap().is_empty(),
            a.dead_letters.get(format!("{tenant}-0")).await.unwrap().is_some(),
            a.dead_letters.get(format!("{tenant}-1")).await.unwrap().is_some(),
        ];
        assert_eq!(is_kept, [tenant != "acme"; 5], "{tenant}");
    }
}

#[tokio::test]
async fn a_scan_can_fill_only_its_tenants_share_of_postgres() {
    let (url, _server) = database().await;
    let store = open(&url).await;
    let (index, lock) = (&store.dead_letters, job_lock(&store).await);
    let used = MAX_RECORDED_BYTES - 500_000;
    execute(&url, &format!("INSERT INTO pumphouse.shares VALUES ('/jobs/acme', {used})")).await;

    for (tenant, second) in
        [(Some("acme"), Stored::Entry), (Some("beta"), Stored::Message), (None, Stored::Message)]
    {
        let letters = (0..2).map(|number| with_body(tenant.unwrap_or("any"), number, 600_000));
        let entries = index.add(&lock, tenant, letters.collect()).await.unwrap();
        let ids = entries.into_iter().map(|entry| entry.id).collect();
        assert_eq!(index.stored(ids).await.unwrap(), [Stored::Message, second], "{tenant:?}");
    }

    index.record(with_body("acme", 2, 600_000)).await;
    assert!(index.get("acme-2".into()).await.unwrap().unwrap().is_own);
    assert!(!index.get("acme-0".into()).await.unwrap().unwrap().is_own);
}
