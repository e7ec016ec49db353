//! Tests the table `pumphouse_marks` in a handler's database.
//!
//! A mark commits together with the handler's changes, and keeps the messages that the call has
//! published. Its scope is `tenant/subscription/handler`. A *role* is a PostgreSQL user.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use pumphouse_contract::ports::{Begun, BegunBatch, Database, Mark};
use pumphouse_contract::store::IdHash;
use pumphouse_sql::databases;

use super::{Call, Role, mark, open};
use crate::common::HOUR;

/// Begins a call with this mark. If the mark already exists, returns the outgoing messages that it
/// keeps. `None` if the mark is new.
async fn messages(pool: &Arc<dyn Database>, mark: Mark) -> Option<Bytes> {
    match pool.begin(Some(mark)).await.unwrap() {
        Begun::Open(_) => None,
        Begun::Handled(found) => Some(found.messages),
    }
}

#[tokio::test]
async fn a_duplicate_waits_for_the_first_call_and_gets_its_messages() {
    let role = Role::new().await;
    let sent = Bytes::from_static(b"\0\xff sent");

    for isolation in ["read committed", "repeatable read", "serializable"] {
        role.admin(&format!("ALTER ROLE @role SET default_transaction_isolation = '{isolation}'"))
            .await;
        let (a, b) = (role.pool(1), role.pool(1));

        for commits in [false, true] {
            let first = Call::with_mark(&a, mark(isolation)).await;
            assert_eq!(first.value("SHOW transaction_isolation").await, isolation);
            let finish = async {
                role.wait_for_event("transactionid").await;
                if commits {
                    first.0.commit(vec![sent.clone()]).await.unwrap();
                }
                first.0.roll_back();
            };

            let (found, ()) = tokio::join!(messages(&b, mark(isolation)), finish);
            assert_eq!(found, commits.then(|| sent.clone()), "{isolation}");
        }
    }
}

#[tokio::test]
async fn b_2_a_batch_gets_only_the_new_marks_and_stores_the_messages_of_each() {
    let role = Role::new().await;
    let pool = role.pool(1);
    Call::with_mark(&pool, mark("b")).await.0.commit(vec!["old".into()]).await.unwrap();

    let keys = ["z", "b", "a\0", "ä"];
    for commits in [false, true] {
        let BegunBatch { transaction, is_new } =
            pool.begin_batch(keys.map(mark).into()).await.unwrap();
        assert_eq!(is_new, [true, false, true, true]);
        if commits {
            transaction.commit(vec!["first".into(), "".into(), "third".into()]).await.unwrap();
        }
        transaction.roll_back();
    }

    for (key, expected) in keys.into_iter().zip(["first", "old", "", "third"]) {
        assert_eq!(messages(&pool, mark(key)).await.unwrap(), expected, "{key}");
    }
}

#[tokio::test]
async fn every_key_and_scope_has_its_own_mark() {
    let role = Role::new().await;
    let pool = role.pool(1);
    let long: String = (0..20_000).map(|number| number.to_string()).collect();
    let hash_of_space = "sha256:36a9e7f1c95b82ffb99743e0c5c4ce95d83c9a430aac59f84ef3cbfab6145068";
    let keys = ["", "a", "A", "a\0", "ä", "'", " ", hash_of_space, &long, &format!("{long}.")];
    let mut marks = keys.map(mark).to_vec();
    marks.push(Mark { scope: "other".into(), ttl: Duration::MAX, ..mark("a") });

    for (number, mark) in marks.iter().enumerate() {
        let call = Call::with_mark(&pool, mark.clone()).await;
        call.0.commit(vec!["x".repeat(number).into()]).await.unwrap();
    }
    for (number, mark) in marks.into_iter().enumerate() {
        assert_eq!(messages(&pool, mark).await.unwrap().len(), number);
    }
}

#[tokio::test]
async fn expired_marks_are_removed_unless_they_were_found_again() {
    let role = Role::new().await;
    let pool = role.pool(1);
    pool.check(true).await.unwrap();
    role.admin(
        "INSERT INTO @role.pumphouse_marks (scope, key, expires_at, id_hash)
         SELECT 'acme/transfers/ledger', n, now() - interval '1 day', 1 FROM generate_series(1, 2500) n;
         INSERT INTO @role.pumphouse_marks (scope, key, expires_at)
         VALUES ('acme/paused/ledger', 'paused', now() - interval '2 days'),
            ('acme/transfers/ledger', 'recent', now() - interval '30 minutes')",
    )
    .await;
    assert_eq!(messages(&pool, mark("7")).await, Some(Bytes::new()));

    // A commit schedules the removal of old marks. With a `ttl` of zero, that removal comes
    // soonest.
    let short = Mark { ttl: Duration::ZERO, ..mark("short") };
    Call::with_mark(&pool, short).await.commit().await.unwrap();
    let others = "@role.pumphouse_marks WHERE key NOT IN ('7', 'short', 'paused', 'recent')";
    role.wait_for_no_rows(others).await;

    // The paused subscription keeps its expired mark, because it hasn't committed since and may
    // still need it. The mark `recent` stays because it expired less than an hour ago.
    assert_eq!(role.count("@role.pumphouse_marks WHERE key = 'paused'").await, 1);
    assert_eq!(role.count("@role.pumphouse_marks WHERE key = 'recent'").await, 1);

    let extended = format!("kept_until > now() + interval '{} s'", (HOUR / 2).as_secs());
    assert_eq!(role.count(&format!("@role.pumphouse_marks WHERE {extended}")).await, 1);
}

#[tokio::test]
async fn marks_of_the_tenants_other_subscriptions_are_removed_a_month_after_they_expired() {
    let role = Role::new().await;
    let pool = role.pool(1);
    pool.check(true).await.unwrap();
    role.admin(
        "INSERT INTO @role.pumphouse_marks (scope, key, expires_at) VALUES
            ('abc/renamed/ledger', 'other tenant', now() - interval '32 days'),
            ('acme/paused/ledger', 'paused', now() - interval '30 days'),
            ('acme/renamed/ledger', 'abandoned', now() - interval '32 days'),
            ('acme/renamed/ledger', 'expired', now() - interval '30 days'),
            ('acme/renamed/ledger', 'valid', now() + interval '1 day')",
    )
    .await;

    let short = Mark { ttl: Duration::ZERO, ..mark("short") };
    Call::with_mark(&pool, short).await.commit().await.unwrap();
    let abandoned = "@role.pumphouse_marks WHERE key = 'abandoned'";
    role.wait_for_no_rows(abandoned).await;

    assert_eq!(role.count("@role.pumphouse_marks WHERE key <> 'short'").await, 4);
}

#[tokio::test]
async fn hosts_race_to_create_the_table_and_create_it_again_if_it_is_lost() {
    let role = Role::new().await;
    let pools: Vec<_> = (0..4).map(|_| role.pool(1)).collect();

    for _ in 0..2 {
        let checks = join_all(pools.iter().map(|pool| pool.check(true))).await;
        assert_eq!(checks, [Ok(()), Ok(()), Ok(()), Ok(())]);
        assert_eq!(role.count("@role.pumphouse_marks").await, 0);
        role.admin("DROP TABLE @role.pumphouse_marks").await;
    }
}

#[tokio::test]
async fn the_error_has_the_sql_that_an_administrator_must_run() {
    let role = Role::new().await;
    let pool = role.pool(1);
    let other = Role::in_database(&role.admin_url).await;
    role.admin("DROP SCHEMA @role; REVOKE CREATE ON SCHEMA public FROM PUBLIC").await;
    pool.check(false).await.unwrap();

    // Each step damages the table, and then runs the SQL from the error. In the last step, the
    // table belongs to another tenant. The host must not use it, because its triggers would run
    // with this role's rights.
    let foreign = format!(
        "ALTER TABLE pumphouse_marks OWNER TO {}; COMMENT ON TABLE pumphouse_marks IS 'other/ledger'",
        other.name
    );
    for (damage, advice) in [
        ("", "CREATE TABLE public.pumphouse_marks"),
        ("REVOKE ALL ON pumphouse_marks FROM @role", "GRANT SELECT"),
        ("ALTER TABLE pumphouse_marks DROP kept_until, DROP id_hash", "ALTER TABLE"),
        (&format!("{foreign}; GRANT CREATE ON SCHEMA public TO @role"), "CREATE SCHEMA"),
    ] {
        role.admin(damage).await;
        let pool = role.pool(1);
        let error = pool.check(true).await.unwrap_err().to_string();
        let sql = error.split('`').nth(3).unwrap_or_else(|| panic!("{error}"));
        assert!(sql.starts_with(advice), "{error}");

        role.admin(sql).await;
        pool.check(true).await.unwrap();
    }
}

#[tokio::test]
async fn an_expired_mark_stops_only_its_own_message() {
    let role = Role::new().await;
    let (a, b) = (role.pool(1), role.pool(1));
    let of = |id| Mark { id: IdHash(id), ..mark("k") };

    for (id, sent) in [(1, "first"), (2, ""), (3, "third")] {
        // A call that fails changes nothing, and a duplicate waits for the one that commits.
        drop(Call::with_mark(&a, of(id)).await);
        let call = Call::with_mark(&a, of(id)).await;
        let commit = async {
            role.wait_for_event("transactionid").await;
            call.0.commit(vec![sent.into()]).await.unwrap();
        };
        let (found, ()) = tokio::join!(b.begin(Some(Mark { ttl: HOUR * 9, ..of(99) })), commit);
        assert!(matches!(found, Ok(Begun::Handled(it)) if it.id.0 == id && it.messages == sent));
        assert_eq!(messages(&b, of(1)).await.unwrap(), "first");

        // Lets the mark's hour pass. It must then be expired for the next round, because neither
        // the duplicate nor a redelivery has extended it.
        role.admin("UPDATE @role.pumphouse_marks SET expires_at = expires_at - interval '1 hour'")
            .await;
        assert_eq!(messages(&b, of(id)).await.unwrap(), sent);
    }
    assert_eq!(messages(&b, of(2)).await.unwrap(), "");
}

#[tokio::test]
async fn a_handler_with_a_new_role_uses_its_old_table_or_is_refused() {
    for first_name in ["acme/ledger", "acme/renamed"] {
        let old = Role::new().await;
        open(&*databases(None), first_name, &old.url, 1).check(true).await.unwrap();
        Call::with_mark(&old.pool(1), mark("a")).await.commit().await.unwrap();

        // The new role can't use the old table, so the handler is refused. That must stay so after
        // another handler has created a second table with the new role.
        let new = Role::in_database(&old.admin_url).await;
        let error = new.pool(1).check(true).await.unwrap_err();
        open(&*databases(None), "acme/other", &new.url, 1).check(true).await.unwrap();
        assert_eq!(new.pool(1).check(true).await.unwrap_err(), error);

        new.admin(error.to_string().split('`').nth(1).unwrap()).await;
        assert_eq!(messages(&new.pool(1), mark("a")).await, Some(Bytes::new()));
    }
}

#[tokio::test]
async fn a_false_claim_to_have_the_marks_can_be_ended_without_a_grant() {
    let other = Role::new().await;
    other.pool(1).check(true).await.unwrap();

    let role = Role::in_database(&other.admin_url).await;
    let error = role.pool(1).check(true).await.unwrap_err().to_string();
    role.admin(&format!("SET ROLE @role; {}; RESET ROLE", error.split('`').nth(3).unwrap())).await;
    role.pool(1).check(true).await.unwrap();
}

#[tokio::test]
async fn a_new_role_finds_an_administrators_table_that_does_not_list_the_handler() {
    let old = Role::new().await;
    Call::with_mark(&old.pool(1), mark("a")).await.commit().await.unwrap();
    old.admin(
        "ALTER TABLE @role.pumphouse_marks OWNER TO postgres;
         COMMENT ON TABLE @role.pumphouse_marks IS NULL;
         GRANT USAGE ON SCHEMA @role TO PUBLIC; GRANT ALL ON @role.pumphouse_marks TO PUBLIC",
    )
    .await;

    let new = Role::in_database(&old.admin_url).await;
    assert_eq!(messages(&new.pool(1), mark("a")).await, Some(Bytes::new()));
}

#[tokio::test]
async fn the_ttl_of_a_slow_call_starts_at_its_commit() {
    let role = Role::new().await;
    let (pool, ttl) = (role.pool(1), HOUR / 60);

    let call = Call::with_mark(&pool, Mark { ttl, ..mark("k") }).await;
    call.run("UPDATE pumphouse_marks SET expires_at = now()").await;
    tokio::time::sleep(ttl / 100).await;
    call.commit().await.unwrap();

    assert!(messages(&pool, Mark { id: IdHash(2), ..mark("k") }).await.is_some());
}
