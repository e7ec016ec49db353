//! The index of dead letters.

use std::collections::BTreeSet;
use std::path::Path;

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
async fn a_missing_entry_keeps_its_message_and_returns_but_a_resolved_one_does_not() {
    let folder = tempfile::tempdir().unwrap();
    let index = SqliteIndex::open(Some(folder.path())).unwrap();
    let letters = [letter("a", 1), letter("b", 1)];
    for (letter, state) in letters.iter().zip([EntryState::Missing, EntryState::Resolved]) {
        index.record(letter.clone()).await;
        index.set_state(vec![letter.entry.id.clone()], state).await.unwrap();
    }
    let index = SqliteIndex::open(Some(folder.path())).unwrap();
    let missing = index.get("a".into()).await.unwrap().unwrap();
    assert_eq!((missing.entry.state, &missing.message), (EntryState::Missing, &letters[0].message));

    let states = index.add(letters.to_vec()).await.unwrap().into_iter().map(|entry| entry.state);
    assert_eq!(Vec::from_iter(states), [EntryState::Waiting, EntryState::Resolved]);
    let own = DeadLetter { is_own: true, ..letters[0].clone() };
    assert_eq!(index.get("a".into()).await.unwrap(), Some(own));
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

fn letter_of(tenant: &str, number: usize, body: String) -> DeadLetter {
    let mut letter = letter(&format!("{tenant}-{number}"), 1);
    letter.entry.handler = Some(format!("{tenant}/work"));
    letter.message.body = body.into();
    letter
}

/// Returns whether the index had room.
async fn record(index: &SqliteIndex, letter: DeadLetter) -> bool {
    let id = letter.entry.id.clone();
    index.record(letter).await;
    matches!(index.get(id).await, Ok(Some(_)))
}

#[tokio::test]
async fn a_tenant_can_fill_only_its_own_share() {
    let index = SqliteIndex::with_limit(None, 1_000_000).unwrap();
    let large = |tenant, number| letter_of(tenant, number, "x".repeat(90_000));
    for number in 0..20 {
        assert_eq!(record(&index, large("greedy", number)).await, number < 5, "{number}");
    }
    // A job adds all that it reads, but not at the expense of others.
    let entries = index.add((0..20).map(|number| large("greedy", number)).collect()).await.unwrap();
    assert!(record(&index, large("modest", 0)).await);
    assert!(record(&index, large("third", 0)).await);

    let ids = entries.into_iter().map(|entry| entry.id).collect();
    index.set_state(ids, EntryState::Removed).await.unwrap();
    assert!(record(&index, large("greedy", 20)).await);
}

fn read_all_files(folder: &Path) -> std::io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    for file in std::fs::read_dir(folder)? {
        let path = file?.path();
        if !path.ends_with("dead-letters.reserve") {
            bytes.extend(std::fs::read(path)?);
        }
    }
    Ok(bytes)
}

#[tokio::test]
async fn removed_bodies_leave_the_disk_and_their_space_comes_back() {
    const COUNT: usize = 1_500;
    let folder = tempfile::tempdir().unwrap();
    let index = SqliteIndex::open(Some(folder.path())).unwrap();
    // Rows of different sizes, removed out of order, make SQLite move them between pages.
    let body =
        |number: usize| format!("secret:{number:04};").repeat([1, 4, 9, 30, 500][number % 5]);
    let letters = (0..COUNT).map(|number| letter_of("acme", number, body(number)));
    let entries = index.add(letters.collect()).await.unwrap();
    let size_before = read_all_files(folder.path()).unwrap().len();

    let order: Vec<_> = (0..COUNT).map(|step| step * 617 % COUNT).collect();
    let (kept, removed) = order.split_at(COUNT / 10);
    let ids = removed.iter().map(|number| entries[*number].id.clone()).collect();
    index.set_state(ids, EntryState::Removed).await.unwrap();
    index.erase_deleted().await.unwrap();

    let files = read_all_files(folder.path()).unwrap();
    let markers =
        files.windows(12).filter_map(|it| it.strip_prefix(b"secret:")?.strip_suffix(b";"));
    let found: BTreeSet<usize> =
        markers.filter_map(|it| str::from_utf8(it).ok()?.parse().ok()).collect();
    let left: Vec<_> = removed.iter().filter(|number| found.contains(number)).collect();
    assert_eq!(left, [] as [&usize; 0]);
    assert!(kept.iter().any(|number| found.contains(number)));
    assert!(files.len() < size_before / 4, "{} of {size_before} bytes", files.len());
}
