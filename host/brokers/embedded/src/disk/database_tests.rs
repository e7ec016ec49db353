use std::fs;

use super::*;

fn message() -> Message {
    Message { id: "m".into(), published_at: Some(Timestamp(1)), ..Message::default() }
}

/// The remaining time at `now` of a ten-second delay that began at 1,000,000.
fn remaining_delay_at(now: u64) -> Option<Duration> {
    let directory = tempfile::tempdir().unwrap();
    let mut database = Database::open(directory.path()).unwrap();
    database
        .transaction(|transaction| {
            let sequence = transaction.insert(1, &message())?;
            transaction.count_delivery(sequence, 1, Timestamp(1_000_000))?;
            transaction.release(sequence, Timestamp(1_000_000), Duration::from_secs(10))
        })
        .unwrap();
    let mut remaining_delay = None;
    database.for_each_message(Timestamp(now), |row| remaining_delay = row.remaining_delay).unwrap();
    remaining_delay
}

#[test]
fn a_delay_continues_after_a_restart() {
    assert_eq!(remaining_delay_at(1_004_000), Some(Duration::from_secs(6)));
    assert_eq!(remaining_delay_at(2_000_000), Some(Duration::ZERO));
}

#[test]
fn setting_the_clock_back_does_not_prolong_a_delay() {
    assert_eq!(remaining_delay_at(0), Some(Duration::from_secs(10)));
}

#[test]
fn part_of_a_millisecond_counts_as_a_whole_one() {
    assert_eq!(millis(Duration::from_nanos(1)), 1);
    assert_eq!(millis(Duration::from_millis(7)), 7);
    assert_eq!(millis(Duration::MAX), i64::MAX);
}

fn deduplicate(database: &mut Database, message_id: &str, now: u64) -> Option<String> {
    let mut found = None;
    database
        .transaction(|transaction| {
            found = transaction.deduplicate(1, "d", message_id, Timestamp(now))?;
            Ok(())
        })
        .unwrap();
    found
}

#[test]
fn a_deduplication_id_expires_even_if_the_clock_is_set_back() {
    let directory = tempfile::tempdir().unwrap();
    let mut database = Database::open(directory.path()).unwrap();
    let window = 300_000;
    let start = 10_000_000;
    assert_eq!(deduplicate(&mut database, "first", start), None);
    assert_eq!(deduplicate(&mut database, "second", start + window - 1).as_deref(), Some("first"));
    assert_eq!(deduplicate(&mut database, "third", start + window), None);
    assert_eq!(deduplicate(&mut database, "fourth", start + window + 1).as_deref(), Some("third"));
    assert_eq!(deduplicate(&mut database, "fifth", start - window), None, "the clock stepped back");
}

#[test]
fn the_write_ahead_log_stays_small() {
    let directory = tempfile::tempdir().unwrap();
    let mut database = Database::open(directory.path()).unwrap();
    let body = Bytes::from(vec![7; 100_000]);
    for _ in 0..400 {
        let big = Message { body: body.clone(), ..message() };
        database
            .transaction(|transaction| {
                let sequence = transaction.insert(1, &big)?;
                transaction.remove(sequence)
            })
            .unwrap();
        database.checkpoint_if_due(Timestamp(1)).unwrap();
    }
    let log = directory.path().join(format!("{FILE}-wal"));
    let bytes = std::fs::metadata(log).unwrap().len();
    assert!(bytes < 10 << 20, "the log has {bytes} bytes");
    assert!(database.wal_pages().unwrap() < MAX_WAL_PAGES);
}

/// Whether opening the database logs a warning about lost messages.
fn warns(directory: &Path) -> bool {
    let path = directory.join("log");
    let log = Arc::new(fs::File::create(&path).unwrap());
    let subscriber = tracing_subscriber::fmt().with_writer(log).finish();
    tracing::subscriber::with_default(subscriber, || {
        drop(Database::open(directory).unwrap());
    });
    fs::read_to_string(path).unwrap().contains("file was deleted or emptied")
}

#[test]
fn a_deleted_or_emptied_store_causes_one_warning() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join(FILE);
    assert!(!warns(directory.path()), "the very first start");
    assert!(!warns(directory.path()));
    fs::write(&file, "").unwrap();
    assert!(warns(directory.path()));
    assert!(!warns(directory.path()));
    fs::remove_file(&file).unwrap();
    assert!(warns(directory.path()));
    fs::remove_file(&file).unwrap();
    fs::remove_file(wal_path(&file)).unwrap();
    fs::write(directory.path().join(RESERVE_FILE), "").unwrap();
    assert!(warns(directory.path()), "only the reserve file remains");
}

#[test]
fn expired_deduplication_ids_are_purged_in_parts() {
    let directory = tempfile::tempdir().unwrap();
    let mut database = Database::open(directory.path()).unwrap();
    let now = Timestamp(1_000_000);
    database
        .transaction(|transaction| {
            for number in 0..PURGE_ROWS + 5 {
                transaction.deduplicate(2, &number.to_string(), "expired", Timestamp(0))?;
            }
            transaction.deduplicate(1, "d", "current", now).map(drop)
        })
        .unwrap();

    // The first purge examines `PURGE_ROWS` ids, including the current one, so six expired ids are
    // left. The second purge removes those six. The current id always stays.
    for remaining in [7, 1, 1] {
        database.purge_deduplication_ids(now).unwrap();
        assert_eq!(database.number("SELECT count(*) FROM recent").unwrap(), remaining);
    }
}

#[test]
fn the_size_after_a_restart_includes_the_ordering_key_and_the_content_type() {
    let directory = tempfile::tempdir().unwrap();
    let mut database = Database::open(directory.path()).unwrap();
    let text = Some("ä".repeat(100));
    let large = Message { ordering_key: text.clone(), content_type: text, ..message() };
    for message in [message(), large] {
        database.transaction(|transaction| transaction.insert(1, &message).map(drop)).unwrap();
    }

    let mut sizes = Vec::new();
    database.for_each_message(Timestamp(1), |row| sizes.push(row.size)).unwrap();
    assert_eq!(sizes[1] - sizes[0], 400);
}
