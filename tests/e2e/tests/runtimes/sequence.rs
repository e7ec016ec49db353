//! Makes a random sequence of SQL statements on up to three connections.

use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use serde::Serialize;

/// Each sequence has its own rows, with its seed in the column `seed`.
pub(crate) const SCHEMA: &str = "
    CREATE TABLE a (seed bigint, key int, n bigint, PRIMARY KEY (seed, key));
    CREATE TABLE b (LIKE a INCLUDING ALL);
    CREATE TABLE c (LIKE a INCLUDING ALL);
    CREATE FUNCTION add_to_a(bigint, int) RETURNS text LANGUAGE sql
        AS 'INSERT INTO a VALUES ($1, $2, 1) RETURNING n::text';
    CREATE FUNCTION set_n(int) RETURNS text LANGUAGE sql
        AS $$ SELECT set_config('app.n', $1::text, true) $$;
    CREATE FUNCTION log_in(int) RETURNS text LANGUAGE plpgsql AS 'BEGIN RETURN set_n($1); END';
    CREATE SEQUENCE numbers;
    GRANT ALL ON a, b, c, numbers TO PUBLIC";

pub(crate) const ROWS: &str = "
    SELECT concat_ws(' ', name, key, n) FROM (
        SELECT 'a' AS name, * FROM a UNION ALL SELECT 'b', * FROM b UNION ALL SELECT 'c', * FROM c
    ) AS everything WHERE seed = $1 ORDER BY 1";

const TABLES: [&str; 3] = ["a", "b", "c"];

#[derive(Debug, Serialize)]
pub(crate) struct Step {
    pub(crate) connection: usize,
    pub(crate) text: String,
}

#[derive(Debug)]
pub(crate) struct Sequence {
    pub(crate) seed: u64,
    /// One for each connection. Only Python has drivers without autocommit.
    pub(crate) autocommits: Vec<bool>,
    pub(crate) steps: Vec<Step>,
    /// Whether the host may refuse nothing, as if each transaction ends before another connection runs.
    pub(crate) is_tidy: bool,
}

impl Sequence {
    pub(crate) fn new(seed: u64, may_lack_autocommit: bool) -> Self {
        if let Some(rare) = Self::rare(seed) {
            return rare;
        }
        let random = &mut StdRng::seed_from_u64(seed);
        let count = random.random_range(1..=3);
        let autocommits =
            Vec::from_iter((0..count).map(|_| random.random_bool(0.5) || !may_lack_autocommit));
        let is_tidy = random.random_bool(0.3);
        // Some sequences have enough transactions for the host to release savepoints.
        let length =
            if is_tidy && random.random_bool(0.2) { 200 } else { random.random_range(2..24) };

        let (mut steps, mut is_open, mut connection) = (Vec::new(), vec![false; count], 0);
        for key in 0..length {
            if random.random_bool(0.4) && !(is_tidy && is_open[connection]) {
                connection = random.random_range(0..count);
            }
            let text = match (is_open[connection], random.random_range(0..20)) {
                (false, 0) if autocommits[connection] => "BEGIN READ ONLY".to_owned(),
                (false, 1..10) if autocommits[connection] => "BEGIN".to_owned(),
                (true, 0..3) => "COMMIT".to_owned(),
                (true, 3..5) => "ROLLBACK".to_owned(),
                (true, 5..10) => choose_savepoint_step(random),
                (_, 10) if is_open[connection] || key % 8 == 0 => "SELECT (1 / 0)::text".to_owned(),
                _ => choose_statement(random, seed, key, TABLES[connection]),
            };
            is_open[connection] = match text.as_str() {
                "COMMIT" | "ROLLBACK" => false,
                _ => is_open[connection] || text.starts_with("BEGIN") || !autocommits[connection],
            };
            steps.push(Step { connection, text });
        }

        for connection in (0..count).rev().filter(|it| is_open[*it]) {
            if is_tidy || random.random_bool(0.9) {
                steps.push(Step { connection, text: "COMMIT".to_owned() });
            }
        }
        Self { seed, autocommits, steps, is_tidy }
    }

    /// The first seeds stand for sequences that are too rare or too special for the random ones.
    fn rare(seed: u64) -> Option<Self> {
        let insert = |table, key| format!("INSERT INTO {table} VALUES ({seed}, {key}, 1)");
        let count = |table| format!("SELECT count(*)::text FROM {table} WHERE seed = {seed}");
        let steps = match seed {
            // The key of a failed transaction is free again.
            0 => format!("0 BEGIN|0 {0}|0 RELEASE s|1 {0}|0 ROLLBACK", insert("a", 1)),
            // A table is readable after many commits.
            1 => {
                let commits =
                    (0..12).map(|key| format!("0 BEGIN|0 {}|0 COMMIT|", insert("a", key)));
                let commits = String::from_iter(commits);
                format!("{commits}0 BEGIN|0 {}|1 {}|0 COMMIT", insert("b", 1), count("a"))
            }
            2 => {
                let next = "SELECT (nextval('numbers') * 0)::text";
                let distance = "SELECT (last_value - currval('numbers'))::text FROM numbers";
                format!("0 {next}|1 {next}|0 {distance}")
            }
            _ => return None,
        };

        let steps = steps.split('|').map(|step| {
            let (connection, text) = step.split_once(' ').expect("a connection");
            Step { connection: connection.parse().expect("a number"), text: text.to_owned() }
        });
        Some(Self { seed, autocommits: vec![true; 2], steps: steps.collect(), is_tidy: seed == 1 })
    }
}

fn choose_savepoint_step(random: &mut StdRng) -> String {
    let steps = [
        "SAVEPOINT s",
        "SAVEPOINT s",
        "SAVEPOINT t",
        "ROLLBACK TO s",
        "ROLLBACK TO s",
        "RELEASE s",
    ];
    steps.choose(random).expect("a step").to_string()
}

/// A connection mostly uses its own table, so that many sequences can succeed.
fn choose_statement(random: &mut StdRng, seed: u64, key: i32, own: &str) -> String {
    let other = TABLES.choose(random).expect("a table");
    let table = if random.random_bool(0.7) { own } else { other };
    let setting = "coalesce(nullif(current_setting('app.n', true), ''), '0')";
    let sum = format!("coalesce(sum(n), 0) % 1000 FROM {other} WHERE seed = {seed}");
    let insert = |key: i32| format!("INSERT INTO {table} VALUES ({seed}, {key}, {setting}::int)");

    match random.random_range(0..19) {
        0 => format!("UPDATE {table} SET n = n + 1 WHERE seed = {seed}"),
        1 => format!("DELETE FROM {table} WHERE seed = {seed} AND key % 2 = 0"),
        2 => format!("INSERT INTO {table} SELECT {seed}, {key}, {sum}"),
        3 => format!("WITH new AS ({} RETURNING n) SELECT n::text FROM new", insert(key)),
        4 => format!("SELECT add_to_a({seed}, {key})"),
        5 => format!("{}; {}", insert(key), insert(-1 - random.random_range(0..4))),
        6 | 7 => format!("SELECT (SELECT {sum})::text"),
        8 => format!("SELECT upper({setting})"),
        9 => format!("SET app.n = {key}"),
        10 => format!("SET LOCAL app.n = {key}"),
        11 => format!("SELECT set_config('app.n', '{key}', {})", random.random_bool(0.5)),
        12 => format!(
            "SELECT count(*)::text FROM (SELECT FROM {table} WHERE seed = {seed} FOR UPDATE) AS it"
        ),
        13 => format!("SELECT log_in({key})"),
        14 => format!("DO $$ BEGIN PERFORM set_config('app.n', '{key}', false); END $$"),
        _ => insert(key),
    }
}
