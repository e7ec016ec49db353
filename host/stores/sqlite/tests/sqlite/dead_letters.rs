//! Tests the SQLite file that holds the index of dead letters: its versions, damage to it, and its
//! use of the disk. `tests/store` tests what the index does on every store.

use std::collections::BTreeSet;
use std::path::Path;

use pumphouse_contract::store::{Key, KeyKind, KeyLock};
use pumphouse_contract::{HeaderValue, Message, Timestamp};
use pumphouse_sqlite::SqliteIndex;
use pumphouse_store::dead_letters::{DeadLetter, EntryState, Filter, Index, Query};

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

/// A made-up lock for the methods that need one. SQLite's index accepts any lock.
fn any_lock() -> KeyLock {
    let key = Key { kind: KeyKind::Destination, scope: "".into(), name: "dead".into() };
    KeyLock::new(key, 0, || ())
}

#[tokio::test]
async fn an_index_of_another_version_is_refused_and_keeps_its_entries() {
    let folder = tempfile::tempdir().unwrap();
    let open = || SqliteIndex::open(Some(folder.path())).unwrap();
    let letters = vec![letter("a", 1), letter("b", 2)];
    open().add(&any_lock(), None, letters.clone()).await.unwrap();

    let file = rusqlite::Connection::open(folder.path().join("dead-letters.db")).unwrap();
    file.execute_batch("PRAGMA user_version = 3").unwrap();
    assert!(open().counts().await.unwrap_err().text.contains("before the first release"));

    // 6 is the current version of the schema.
    file.execute_batch("PRAGMA user_version = 6").unwrap();
    let filter = Filter { group: Some(letters[0].entry.group_id()), ..Filter::default() };
    let query = Query { filter, configured: vec!["sqs dead".into()] };
    assert_eq!(open().groups(query).await.unwrap()[0].count, 2);
    assert_eq!(open().get("b".into()).await.unwrap().as_ref(), letters.get(1));

    file.execute_batch("PRAGMA user_version = 99").unwrap();
    assert!(open().counts().await.unwrap_err().text.contains("upgrade pumphouse"));
}

#[tokio::test]
async fn a_damaged_index_works_again_after_it_is_deleted() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("dead-letters.db");
    std::fs::write(&file, [7; 4096]).unwrap();
    let index = SqliteIndex::open(Some(folder.path())).unwrap();
    assert!(index.page(None, None, 1).await.unwrap_err().text.contains("delete it"));
    std::fs::remove_file(file).unwrap();
    assert_eq!(index.page(None, None, 1).await, Ok(vec![]));
}

fn letter_of(tenant: &str, number: usize, body: String) -> DeadLetter {
    let mut letter = letter(&format!("{tenant}-{number}"), 1);
    letter.entry.handler = Some(format!("{tenant}/work"));
    letter.message.body = body.into();
    letter
}

#[tokio::test]
async fn a_scan_can_fill_only_its_tenants_share_of_the_disk() {
    let folder = tempfile::tempdir().unwrap();
    let index = SqliteIndex::open(Some(folder.path())).unwrap();
    let scan = async |tenant, number| {
        let letters = vec![letter_of(tenant, number, String::new())];
        index.add(&any_lock(), Some(tenant), letters).await.unwrap();
        index.get(format!("{tenant}-{number}")).await.unwrap()
    };
    assert!(!scan("acme", 0).await.unwrap().is_own);

    let file = rusqlite::Connection::open(folder.path().join("dead-letters.db")).unwrap();
    // A scan adds the dead letters that it reads from a queue. Pretend that acme's scans have used
    // up their share of the disk. That must not affect another tenant's scans. Nor must it affect
    // the messages that the host records when acme rejects them, which have a separate share.
    file.execute_batch("UPDATE shares SET size = 1 << 60").unwrap();
    assert!(scan("acme", 1).await.is_none());
    assert!(scan("beta", 1).await.is_some());

    index.record(letter_of("acme", 2, String::new())).await;
    assert!(index.get("acme-2".into()).await.unwrap().is_some());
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
    let entries = index.add(&any_lock(), None, letters.collect()).await.unwrap();
    let size_before = read_all_files(folder.path()).unwrap().len();

    // A fixed shuffle: 617 is prime, so each number appears once.
    let order: Vec<_> = (0..COUNT).map(|step| step * 617 % COUNT).collect();
    let (kept, removed) = order.split_at(COUNT / 10);
    let ids = removed.iter().map(|number| entries[*number].id.clone()).collect();
    index.set_state(&any_lock(), ids, EntryState::Removed).await.unwrap();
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
