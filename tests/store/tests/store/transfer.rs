//! Going from one host to several.

use futures_util::future::join_all;
use pumphouse_contract::store::Change;

use crate::common::{HOUR, Hosts, commit, is_handled, key, suspect};
use crate::pauses::paused;

#[tokio::test]
async fn the_state_of_a_single_host_moves_to_the_shared_store_once() {
    let directory = tempfile::tempdir().unwrap();
    let single = pumphouse_state::open(directory.path()).unwrap();
    let keys: Vec<_> = (0..1_500).map(|n| key(n.to_string())).collect();
    join_all(keys.iter().map(|key| commit(&single, key, Change::Mark(HOUR)))).await;
    commit(&single, &suspect("m"), Change::UnfinishedCalls(2)).await;
    single.pauses.set("orders", true).await.unwrap();
    single.pauses.set("resumed-since", true).await.unwrap();
    drop(single);

    let hosts = Hosts::on_postgres().await;
    let Hosts { a, b, .. } = &hosts;
    b.pauses.set("resumed-since", false).await.unwrap();
    commit(b, &key("7"), Change::Mark(HOUR)).await;
    pumphouse_state::move_to(directory.path(), a).await.unwrap();

    let handled = join_all(keys.iter().map(|key| is_handled(b, key))).await;
    assert!(!handled.contains(&false));
    assert_eq!(b.state.unfinished_calls(&suspect("m")).await, Ok(2));
    assert_eq!(paused(b).await, ["orders"]);

    b.pauses.set("orders", false).await.unwrap();
    pumphouse_state::move_to(directory.path(), a).await.unwrap();
    assert!(paused(b).await.is_empty(), "the next start moves nothing");
}
