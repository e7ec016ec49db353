//! Tests how the stores keep a handler's components and its history of deployments, rollbacks and
//! settings.

use futures_util::future::join_all;
use pumphouse_contract::canary::CanaryPlan;
use pumphouse_store::Store;
use pumphouse_store::versions::HandlerChange::{
    Deploy, PromoteCanary, RollBackCanary, Rollback, Setting, StartCanary,
};
use pumphouse_store::versions::{
    CHUNK_BYTES, ChangeError, ChangeKind, ChangeRequest, Digest, GitCommit, HandlerChange, History,
    HistoryEntry, MAX_COMPONENTS, Permissions,
};

use crate::common::Hosts;

on_every_store![
    every_host_sees_deployments_and_rollbacks,
    a_plain_rollback_undoes_one_change_and_skips_versions_that_were_rolled_back,
    a_canary_that_was_rolled_back_stays_so_until_it_runs_again,
    a_rollback_marks_every_version_that_it_skips,
    a_rollback_undoes_the_activation_of_a_canary_or_a_rolled_back_version,
    a_clean_commit_stays_rolled_back_until_it_runs_again,
    a_version_keeps_its_commit,
    of_concurrent_changes_one_succeeds,
    a_component_belongs_to_its_handler,
    old_components_are_removed,
    a_canary_is_promoted_rolled_back_or_replaced,
    failed_canaries_never_remove_the_last_two_active_versions,
    a_rollback_restores_the_settings_that_its_version_last_had,
    a_changed_setting_is_no_version_and_ends_no_canary,
    a_rollback_restores_no_secret_grant_or_limit,
];

pub(crate) const ORDERS: &str = "acme/orders";
pub(crate) const PLAN: CanaryPlan = CanaryPlan { percent: 10, min_seconds: 60, min_messages: 100 };

pub(crate) async fn history(store: &Store) -> History {
    store.versions.history(ORDERS).await.unwrap().value
}

pub(crate) fn request(change: HandlerChange) -> ChangeRequest {
    ChangeRequest {
        change,
        author: "laptop".into(),
        permissions: Permissions::default(),
        quota: None,
    }
}

async fn send(store: &Store, request: ChangeRequest) -> Result<History, ChangeError> {
    let expected = history(store).await.desired.revision;
    store.versions.change(ORDERS, expected, &request).await
}

async fn change(store: &Store, change: HandlerChange) -> Result<HistoryEntry, ChangeError> {
    Ok(send(store, request(change)).await?.entries.pop().unwrap())
}

/// Sets or removes a setting, and returns all settings afterwards, such as `A=1 B=2`.
async fn set(store: &Store, name: &str, value: Option<&str>) -> String {
    send(store, request(Setting(name.into(), value.map(str::to_owned)))).await.unwrap();
    settings(store).await
}

async fn settings(store: &Store) -> String {
    let settings = history(store).await.settings;
    Vec::from_iter(settings.iter().map(|(name, it)| format!("{name}={}", it.value))).join(" ")
}

pub(crate) async fn put(store: &Store, handler: &str, component: &[u8]) -> Digest {
    let digest = Digest::of(component);
    for (index, chunk) in (0..).zip(component.chunks(CHUNK_BYTES)) {
        store.versions.put_chunk(handler, &digest, index, chunk.to_vec()).await.unwrap();
    }
    digest
}

/// Reads a component. The result is empty if the store doesn't have it.
pub(crate) async fn get(store: &Store, handler: &str, digest: &Digest) -> Vec<u8> {
    let (mut component, mut index) = (Vec::new(), 0);
    while let Some(chunk) = store.versions.chunk(handler, digest, index).await.unwrap() {
        component.extend(chunk);
        index += 1;
    }
    component
}

pub(crate) async fn deploy(store: &Store, component: &[u8]) -> Digest {
    let digest = put(store, ORDERS, component).await;
    change(store, Deploy(digest, None)).await.unwrap().digest
}

async fn every_host_sees_deployments_and_rollbacks(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    assert!(b.versions.list().await.unwrap().value.is_empty());
    let one = deploy(a, b"one").await;
    assert_eq!(history(b).await.previous(), Err(ChangeError::NoEarlierVersion));

    let two = deploy(b, b"two").await;
    deploy(b, b"two").await;
    assert_eq!(history(a).await.previous(), Ok(one.clone()));
    let entry = change(a, Rollback(one.clone())).await.unwrap();
    assert_eq!((entry.number, entry.kind, &*entry.author), (4, ChangeKind::Rollback, "laptop"));

    let (history, list) = (history(b).await, b.versions.list().await.unwrap());
    assert_eq!(history.entries.last(), Some(&entry));
    assert_eq!(history.desired.active, Some(one));
    assert_eq!(list.value.get(ORDERS), Some(&history.desired));
    assert!(list.now >= entry.at && entry.at.rfc3339().starts_with("20"));

    assert_eq!(history.find("2"), Ok(two.clone()));
    assert_eq!(history.find(two.short()), Ok(two));
    // The digest of "one" begins with `7`, but one digit is too short to count as a digest's
    // prefix.
    for unknown in ["", "7", "5"] {
        assert_eq!(history.find(unknown), Err(ChangeError::UnknownVersion(unknown.into())));
    }
}

async fn a_plain_rollback_undoes_one_change_and_skips_versions_that_were_rolled_back(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let (one, two) = (deploy(a, b"one").await, deploy(a, b"two").await);
    let bad = deploy(a, b"bad").await;

    change(a, Rollback(history(a).await.previous().unwrap())).await.unwrap();
    assert_eq!(history(b).await.previous(), Err(ChangeError::AlreadyRolledBack(two)));
    assert!(history(b).await.check_not_rolled_back(&bad).is_err());

    deploy(a, b"two").await;
    assert_eq!(history(b).await.previous(), Ok(one));
}

async fn a_canary_that_was_rolled_back_stays_so_until_it_runs_again(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    deploy(a, b"old").await;
    let good = deploy(a, b"good").await;
    let bad = put(a, ORDERS, b"bad").await;

    for end in [RollBackCanary("failed".into()), Rollback(good.clone())] {
        change(a, StartCanary(bad.clone(), None, PLAN)).await.unwrap();
        assert_eq!(history(b).await.check_not_rolled_back(&bad), Ok(()));
        change(a, end).await.unwrap();

        let history = history(b).await;
        assert_eq!(history.previous(), Err(ChangeError::AlreadyRolledBack(good.clone())));
        assert_eq!(history.check_not_rolled_back(&good), Ok(()));
        assert!(history.check_not_rolled_back(&bad).is_err());
    }
}

async fn rolled_back_numbers(store: &Store) -> Vec<u64> {
    let entries = history(store).await.entries;
    entries.iter().filter(|entry| entry.is_rolled_back).map(|entry| entry.number).collect()
}

async fn a_rollback_marks_every_version_that_it_skips(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    for name in ["good", "old", "good", "bad", "worse"] {
        deploy(a, name.as_bytes()).await;
    }

    for _ in 0..2 {
        let entry = change(a, Rollback(Digest::of(b"good"))).await.unwrap();
        assert_eq!(entry.kind, ChangeKind::Rollback);
        assert_eq!(rolled_back_numbers(b).await, [4, 5]);
    }
}

async fn a_rollback_undoes_the_activation_of_a_canary_or_a_rolled_back_version(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    deploy(a, b"old").await;
    let bad = put(a, ORDERS, b"bad").await;
    change(a, StartCanary(bad.clone(), None, PLAN)).await.unwrap();
    let good = deploy(a, b"good").await;

    // A rollback can also activate a newer version. In the first round, `bad` is a canary that was
    // replaced. In the other rounds, it is a version that was rolled back.
    for repetitions in [1, 1, 2] {
        let before = rolled_back_numbers(b).await;
        for _ in 0..repetitions {
            change(a, Rollback(bad.clone())).await.unwrap();
        }
        assert_eq!(rolled_back_numbers(b).await, before);
        assert_eq!(history(b).await.previous(), Ok(good.clone()));

        change(a, Rollback(good.clone())).await.unwrap();
        assert!(history(b).await.check_not_rolled_back(&bad).is_err());
    }
}

async fn a_clean_commit_stays_rolled_back_until_it_runs_again(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let good = deploy(a, b"good").await;

    for is_dirty in [false, true] {
        let commit = GitCommit::new(&"a".repeat(40), is_dirty).unwrap();
        change(a, Deploy(Digest::of(b"bad"), Some(commit.clone()))).await.unwrap();
        change(a, Rollback(good.clone())).await.unwrap();
        assert_eq!(history(b).await.check_commit_not_rolled_back(&commit).is_ok(), is_dirty);

        change(a, Deploy(Digest::of(b"rebuilt"), Some(commit.clone()))).await.unwrap();
        assert_eq!(history(b).await.check_commit_not_rolled_back(&commit), Ok(()));
    }
}

async fn a_version_keeps_its_commit(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let (one, two) = (Digest::of(b"one"), Digest::of(b"two"));
    let clean = GitCommit::new(&"a".repeat(40), false);
    let dirty = GitCommit::new(&"b".repeat(64), true);

    for (step, expected) in [
        (Deploy(one.clone(), clean.clone()), Some("aaaaaaa")),
        (StartCanary(two.clone(), dirty, PLAN), Some("bbbbbbb-dirty")),
        (PromoteCanary, Some("bbbbbbb-dirty")),
        (Rollback(one), Some("aaaaaaa")),
        (Deploy(two, clean), Some("aaaaaaa")),
        (Deploy(Digest::of(b"three"), None), None),
    ] {
        change(a, step).await.unwrap();
        let entry = history(b).await.entries.pop().unwrap();
        assert_eq!(entry.commit.as_ref().map(GitCommit::short).as_deref(), expected, "{entry:?}");
    }
}

async fn of_concurrent_changes_one_succeeds(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    for expected in 0..5 {
        let attempts = [a, b, a, b].into_iter().zip(0..).map(|(store, host)| async move {
            let digest = put(store, ORDERS, &[expected, host]).await;
            store.versions.change(ORDERS, expected.into(), &request(Deploy(digest, None))).await
        });
        let mut results = join_all(attempts).await;

        results.retain(|result| *result != Err(ChangeError::Conflict));
        let winner = results.pop().unwrap().unwrap().desired.active.unwrap();
        assert_eq!(results, []);
        assert_eq!(Digest::of(&get(a, ORDERS, &winner).await), winner);
        assert_eq!(history(a).await.desired.active, Some(winner));
    }

    let before = history(a).await;
    for stale in [0, 4] {
        assert_eq!(a.versions.replace(ORDERS, stale, &History::default()).await, Ok(false));
    }
    assert_eq!(history(b).await, before);
    assert!(!get(b, ORDERS, &before.desired.active.unwrap()).await.is_empty());
}

async fn a_component_belongs_to_its_handler(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let component: Vec<u8> = (0..=250).cycle().take(2 * CHUNK_BYTES + 17).collect();
    let digest = deploy(a, &component).await;
    assert!(get(b, ORDERS, &digest).await == component);

    assert!(get(b, "other/orders", &digest).await.is_empty());
    let stolen = b.versions.change("other/orders", 0, &request(Rollback(digest.clone()))).await;
    assert_eq!(stolen, Err(ChangeError::UnknownVersion(digest.to_string())));
}

async fn old_components_are_removed(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let of_other_handler = put(a, "other/orders", b"0").await;
    let abandoned = put(a, ORDERS, b"abandoned").await;

    let mut digests = Vec::new();
    for number in 0..MAX_COMPONENTS + 2 {
        digests.push(deploy(a, number.to_string().as_bytes()).await);
    }

    for (number, digest) in digests.iter().enumerate() {
        assert_eq!(get(b, ORDERS, digest).await.is_empty(), number < 2, "{number}");
    }
    assert_eq!(history(b).await.entries.len(), MAX_COMPONENTS);
    assert!(get(b, ORDERS, &abandoned).await.is_empty());
    assert_eq!(get(b, "other/orders", &of_other_handler).await, b"0");
}

#[tokio::test]
async fn sqlite_frees_the_space_of_removed_components() {
    let directory = tempfile::tempdir().unwrap();
    let store = pumphouse_sqlite::open(directory.path()).unwrap();
    deploy(&store, &vec![7; 3 * CHUNK_BYTES]).await;
    for number in 0..MAX_COMPONENTS {
        deploy(&store, number.to_string().as_bytes()).await;
    }

    drop(store);
    let size = directory.path().join("tenants.db").metadata().unwrap().len();
    assert!((8192..CHUNK_BYTES as u64).contains(&size), "{size}");
}

async fn a_canary_is_promoted_rolled_back_or_replaced(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let start =
        async |name: &[u8]| change(a, StartCanary(put(a, ORDERS, name).await, None, PLAN)).await;
    let state = async || {
        let desired = b.versions.list().await.unwrap().value.remove(ORDERS).unwrap();
        (desired.active.unwrap(), desired.canary)
    };

    assert_eq!(start(b"one").await, Err(ChangeError::NoActiveVersion));
    let one = deploy(a, b"one").await;
    assert_eq!(start(b"one").await, Err(ChangeError::AlreadyActive));
    assert_eq!(change(b, PromoteCanary).await, Err(ChangeError::NoCanary));

    let bad = start(b"bad").await.unwrap();
    let canary = state().await.1.unwrap();
    assert_eq!((&canary.digest, canary.started_at, canary.plan), (&bad.digest, bad.at, PLAN));
    assert_eq!(start(b"two").await, Err(ChangeError::CanaryRunning));
    assert_eq!(history(b).await.previous(), Ok(one.clone()));

    change(b, RollBackCanary("line 7:\0".into())).await.unwrap();
    assert_eq!(state().await, (one.clone(), None));
    assert_eq!(history(a).await.entries.pop().unwrap().error.as_deref(), Some("line 7:\0"));

    let two = start(b"two").await.unwrap().digest;
    let late = b.versions.change(ORDERS, bad.number, &request(PromoteCanary)).await;
    assert_eq!(late, Err(ChangeError::Conflict));
    change(b, PromoteCanary).await.unwrap();
    assert_eq!(state().await, (two, None));
    assert_eq!(history(b).await.previous(), Ok(one));

    start(b"three").await.unwrap();
    let four = deploy(b, b"four").await;
    assert_eq!(state().await, (four, None));
}

async fn failed_canaries_never_remove_the_last_two_active_versions(hosts: Hosts) {
    let store = &hosts.a;
    let (one, two) = (deploy(store, b"one").await, deploy(store, b"two").await);

    for number in 0..MAX_COMPONENTS {
        let digest = put(store, ORDERS, number.to_string().as_bytes()).await;
        change(store, StartCanary(digest, None, PLAN)).await.unwrap();
        change(store, RollBackCanary("failed".into())).await.unwrap();
    }

    assert_eq!(history(store).await.digests().len(), MAX_COMPONENTS);
    assert_eq!(history(store).await.find("1"), Ok(one.clone()));
    assert_eq!(get(store, ORDERS, &one).await, b"one");
    assert_eq!(get(store, ORDERS, &two).await, b"two");
}

async fn a_rollback_restores_the_settings_that_its_version_last_had(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    set(a, "OLD", Some("1")).await;
    let one = deploy(a, b"one").await;
    set(a, "NEW", Some("1")).await;
    let two = deploy(a, b"two").await;
    set(a, "OLD", None).await;
    assert_eq!(set(a, "LATER", Some("1")).await, "LATER=1 NEW=1");

    assert_eq!(history(b).await.previous(), Ok(one.clone()));
    let entry = change(b, Rollback(one)).await.unwrap();
    assert_eq!(settings(a).await, "NEW=1 OLD=1");
    assert_eq!(entry.restored_settings, ["LATER", "OLD"]);

    // Going back to `two` also restores the settings that `two` had. In contrast, a deployment
    // keeps the current settings.
    change(b, Rollback(two)).await.unwrap();
    assert_eq!(settings(a).await, "LATER=1 NEW=1");
    deploy(a, b"one").await;
    assert_eq!(settings(a).await, "LATER=1 NEW=1");

    for byte in 0..20 {
        deploy(a, &[byte]).await;
    }
    assert_eq!(history(a).await.last_runs.len(), MAX_COMPONENTS - 1);
}

async fn a_changed_setting_is_no_version_and_ends_no_canary(hosts: Hosts) {
    let Hosts { a, b, .. } = &hosts;
    let one = deploy(a, b"one").await;
    change(a, StartCanary(put(a, ORDERS, b"two").await, None, PLAN)).await.unwrap();
    let before = history(a).await;

    for number in 0..60 {
        set(a, "COUNT", Some(&number.to_string())).await;
    }
    let after = history(b).await;
    assert_eq!((&after.entries, &after.desired.canary), (&before.entries, &before.desired.canary));
    assert_eq!(after.setting_changes.len(), 50);

    let late = b.versions.change(ORDERS, before.desired.revision, &request(PromoteCanary)).await;
    assert_eq!(late, Err(ChangeError::Conflict));

    // The active version has already run with this setting, so the rollback that ends the canary
    // keeps the setting.
    change(b, Rollback(one)).await.unwrap();
    assert_eq!(settings(a).await, "COUNT=59");
}

async fn a_rollback_restores_no_secret_grant_or_limit(hosts: Hosts) {
    let Hosts { a, .. } = &hosts;
    let permissions = |secret: &str, grant: &str| Permissions {
        secrets: [secret.to_owned()].into(),
        grants: ["logging".to_owned(), grant.to_owned()].into(),
        ..Permissions::default()
    };
    let (earlier, mut now) = (permissions("KEY", "tcp a:1"), permissions("PASSWORD", "tcp b:1"));
    now.limits.memory /= 2;

    let one = deploy(a, b"one").await;
    set(a, "PASSWORD", Some("in plain text")).await;
    let two = Deploy(put(a, ORDERS, b"two").await, None);
    let history = send(a, ChangeRequest { permissions: earlier, ..request(two) }).await.unwrap();
    set(a, "PASSWORD", None).await;

    let lost = now.lost_since(&history.last_runs.get(&one).unwrap().permissions);
    let expected = [
        "the secret KEY was unset",
        "the grant `tcp a:1` was removed",
        "limits.memory was lowered",
    ];
    assert_eq!(lost, expected);

    send(a, ChangeRequest { permissions: now, ..request(Rollback(one)) }).await.unwrap();
    assert_eq!(settings(a).await, "");
}
