//! The index of dead letters.

use pumphouse_contract::dead_letters::{DeadLetter, EntryState, Index};
use pumphouse_contract::{HeaderValue, Message, Timestamp};
use pumphouse_state::SqliteIndex;

fn letter(id: &str, at: u64) -> DeadLetter {
    let values = [HeaderValue::Binary(vec![0xff].into()), HeaderValue::Number("1".into())];
    let message = Message {
        id: id.to_owned(),
        headers: values.into_iter().map(|value| ("twice", value)).collect(),
        content_type: Some("a/b".into()),
        ordering_key: Some("k\0".into()),
        published_at: Some(Timestamp(at)),
        body: vec![0, 0xfe].into(),
    };
    DeadLetter::new("sqs dead", message, Timestamp(at))
}

#[tokio::test]
async fn a_missing_entry_returns_when_it_is_seen_again_but_a_resolved_one_does_not() {
    let folder = tempfile::tempdir().unwrap();
    let index = SqliteIndex::open(Some(folder.path())).unwrap();
    let letters = [letter("a", 1), letter("b", 1)];
    for (letter, state) in letters.iter().zip([EntryState::Missing, EntryState::Resolved]) {
        index.record(letter.clone()).await;
        index.set_state(vec![letter.entry.id.clone()], state).await.unwrap();
    }
    let index = SqliteIndex::open(Some(folder.path())).unwrap();
    let states = index.add(letters.to_vec()).await.unwrap().into_iter().map(|entry| entry.state);
    assert_eq!(Vec::from_iter(states), [EntryState::Waiting, EntryState::Resolved]);
    assert_eq!(index.get("a".into()).await.unwrap().as_ref(), letters.first());
    assert_eq!(index.get("b".into()).await.unwrap(), None);
}

#[tokio::test]
async fn pages_are_sorted_by_time_and_continue_after_a_removed_entry() {
    let index = SqliteIndex::open(None).unwrap();
    index.add(vec![letter("b", 2), letter("c", 2), letter("a", 1)]).await.unwrap();
    let (mut after, mut order) = (None, String::new());
    while let Some(entry) = index.page(after, 1).await.unwrap().pop() {
        order += &entry.message_id;
        if entry.message_id == "b" {
            index.set_state(vec![entry.id.clone()], EntryState::Removed).await.unwrap();
        }
        after = Some(entry.id);
    }
    assert_eq!(order, "abc");
}

#[tokio::test]
async fn a_damaged_index_works_again_after_it_is_deleted() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("dead-letters.db");
    std::fs::write(&file, [7; 4096]).unwrap();
    let index = SqliteIndex::open(Some(folder.path())).unwrap();
    assert!(index.page(None, 1).await.unwrap_err().text.contains("delete it"));
    std::fs::remove_file(file).unwrap();
    assert_eq!(index.page(None, 1).await, Ok(vec![]));
}
