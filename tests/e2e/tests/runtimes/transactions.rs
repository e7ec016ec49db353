//! Runs random sequences of SQL statements in a handler, and with the real driver. Each statement's
//! result and the final rows must be equal, or the handler must fail with advice.

use std::collections::BTreeMap;

use libtest_mimic::Failed;
use pumphouse_e2e::{BUILD_TIMEOUT, TestEnv, build_project};
use pumphouse_test_brokers::Postgres;
use serde_json::{Value, json};

use crate::project::{Language, Project, Suite};
use crate::real::RealSide;
use crate::sequence::{ROWS, SCHEMA, Sequence};
use crate::servers::Servers;

/// As many as `peek` shows.
const SEQUENCES_OF_A_ROUND: u64 = 100;
/// Every second round has manual transactions.
const QUICK_ROUNDS: u64 = 2;
const ALL_ROUNDS: u64 = 40;

/// The outcome of a statement that waits for another connection, which would never end.
const BLOCKED: &str = "error 55P03";
/// The outcome of a statement that the host refuses.
const REFUSED: &str = "error 0A000";

/// A part of each error with which a call may fail, and whether it may happen to a tidy sequence.
const ADVICE: [(&str, bool); 9] = [
    ("would also undo the later work of another connection", false),
    ("which another connection has changed without committing", false),
    ("which another connection has locked", false),
    ("two connections take locks", false),
    ("the value that another connection has got", false),
    ("answered inside a transaction", false),
    ("the handler left it open", false),
    ("a statement failed, and the handler didn't", true),
    ("an earlier statement of this call failed", true),
];

/// What one side did with a sequence.
#[derive(Debug, PartialEq, Eq)]
struct Effect {
    outcomes: Vec<String>,
    rows: Vec<String>,
}

struct Database<'a> {
    servers: &'a Servers,
    url: String,
}

impl<'a> Database<'a> {
    fn create(servers: &'a Servers, postgres: &Postgres, setup: &str) -> Self {
        servers.runtime.block_on(async {
            let url = postgres.create_database().await.expect("a database");
            let client = Postgres::connect(&url).await.expect("a connection");
            client.batch_execute(&format!("{SCHEMA}; {setup}")).await.expect("the tables");
            Self { servers, url }
        })
    }

    fn rows(&self, sequences: &[Sequence]) -> Vec<Vec<String>> {
        self.servers.runtime.block_on(async {
            let (client, mut all) =
                (Postgres::connect(&self.url).await.expect("a connection"), Vec::new());
            for sequence in sequences {
                let rows = client.query(ROWS, &[&(sequence.seed as i64)]).await.expect("rows");
                all.push(rows.iter().map(|row| row.get(0)).collect());
            }
            all
        })
    }

    fn url_of(&self, role: &str) -> String {
        self.url.replace("postgres@", &format!("{role}:for-tests@")) + "?sslmode=disable"
    }
}

pub(crate) fn check(project: &Project, runs_all: bool) -> Result<(), Failed> {
    let servers = Servers::start(Suite::Transactions);
    let postgres = servers.runtime.block_on(Postgres::start()).expect("PostgreSQL");
    let role = |name| format!("CREATE ROLE {name} LOGIN PASSWORD 'for-tests'");
    let timeout = "ALTER ROLE program SET lock_timeout = '20ms'";
    let real_database =
        Database::create(&servers, &postgres, &format!("{}; {timeout}", role("program")));
    let our_database = Database::create(&servers, &postgres, &role("handler"));

    let mut env = TestEnv::with_host("", "");
    env.set_var("DATABASE_URL", &our_database.url_of("handler"));
    let folder = env.path("project");
    project.copy_to(&folder);
    let real_side = RealSide::prepare(project.language, &folder, &servers);
    let _ = build_project(&env, &folder).ok();

    let (first_seed, rounds) = match std::env::var("PUMPHOUSE_SEED") {
        Ok(seed) => (seed.parse().expect("a number"), ALL_ROUNDS),
        Err(_) if runs_all => (rand::random::<u32>().into(), ALL_ROUNDS),
        Err(_) => (0, QUICK_ROUNDS),
    };
    let mut verdicts = BTreeMap::<_, usize>::new();
    for round in 0..rounds {
        let seeds =
            (0..SEQUENCES_OF_A_ROUND).map(|it| first_seed + round * SEQUENCES_OF_A_ROUND + it);
        let sequences =
            Vec::from_iter(seeds.map(|it| Sequence::new(it, project.language == Language::Python)));
        let messages = Vec::from_iter(sequences.iter().map(|it| to_message(it, &real_database)));
        let is_manual = round % 2 == 1;

        let real = real_side.run_all(&messages).into_iter().zip(real_database.rows(&sequences));
        let ours = run_in_handler(&env, round, is_manual, &messages)
            .into_iter()
            .zip(our_database.rows(&sequences));
        for ((sequence, (real, real_rows)), (ours, our_rows)) in
            sequences.iter().zip(real).zip(ours)
        {
            let real = Effect { outcomes: parse_outcomes(sequence, &real), rows: real_rows };
            let verdict = match ours {
                _ if real.outcomes.iter().any(|it| it == BLOCKED) => {
                    Ok("blocks with the real driver")
                }
                Ok(ours) => judge(
                    sequence,
                    &real,
                    &Effect { outcomes: parse_outcomes(sequence, &ours), rows: our_rows },
                ),
                Err(_) if !is_manual && !our_rows.is_empty() => {
                    Err(format!("a failed call left {our_rows:?}"))
                }
                Err(error) => judge_failure(sequence, &real, &error),
            };
            let verdict = verdict.map_err(|problem| {
                let steps = sequence.steps.iter().map(|it| format!("  {}: {}\n", it.connection, it.text));
                let repeat = format!("PUMPHOUSE_SEED={first_seed} cargo xtask runtimes {}", project.trial());
                let (seed, modes, steps) = (sequence.seed, &sequence.autocommits, String::from_iter(steps));
                format!("seed {seed}, manual {is_manual}, autocommit {modes:?}\n{steps}{problem}\nrepeat it with `{repeat}`")
            })?;
            *verdicts.entry(verdict).or_default() += 1;
        }
    }

    println!("{} from the seed {first_seed}: {verdicts:?}", project.trial());
    let same = verdicts.get("same").copied().unwrap_or_default();
    assert!(2 * same > verdicts.values().sum(), "most sequences must succeed: {verdicts:?}");
    Ok(())
}

fn to_message(sequence: &Sequence, database: &Database<'_>) -> Value {
    let Sequence { seed, autocommits, steps, .. } = sequence;
    let urls = vec![database.url_of("program"); autocommits.len()];
    let input = json!({ "urls": urls, "autocommits": autocommits, "steps": steps });
    json!({ "case": "run", "number": seed, "effects": "", "input": input })
}

/// A commit after a failed statement rolls back. Whether it also reports that doesn't matter.
fn parse_outcomes(sequence: &Sequence, result: &str) -> Vec<String> {
    let outcomes = result.trim_matches(['"', '\'']).split('|').zip(&sequence.steps);
    let is_reported_rollback = |outcome, text| text == "COMMIT" && outcome == "error 25P02";
    outcomes
        .map(|(it, step)| if is_reported_rollback(it, &step.text) { "" } else { it }.to_owned())
        .collect()
}

fn judge(sequence: &Sequence, real: &Effect, ours: &Effect) -> Result<&'static str, String> {
    let mut outcomes = ours.outcomes.iter().zip(&real.outcomes);
    match outcomes.find(|(ours, real)| ours != real) {
        _ if ours == real => Ok("same"),
        Some((first, _)) if first == REFUSED && !sequence.is_tidy => Ok("a statement is refused"),
        _ => Err(format!("real: {real:?}\nours: {ours:?}")),
    }
}

fn judge_failure(sequence: &Sequence, real: &Effect, error: &str) -> Result<&'static str, String> {
    let has_error = real.outcomes.iter().any(|it| it.starts_with("error"));
    let is_possible = |is_about_error: bool| !sequence.is_tidy || (is_about_error && has_error);
    let advice = ADVICE
        .into_iter()
        .find(|(text, is_about_error)| error.contains(text) && is_possible(*is_about_error));
    advice.map(|(text, _)| text).ok_or_else(|| format!("real: {real:?}\nours: {error}"))
}

/// Returns each message's result, or its dead letter's error.
fn run_in_handler(
    env: &TestEnv,
    round: u64,
    is_manual: bool,
    messages: &[Value],
) -> Vec<Result<String, String>> {
    let mode = if is_manual { "grants.database.transactions = 'manual'" } else { "" };
    env.configure(&format!(
        "[tenants.acme.handlers.sql]
        component = 'handler.wasm'
        limits.deadline = '2m'
        grants.database.url.env = 'DATABASE_URL'
        grants.publish.results.embedded.queue = 'results-{round}'
        {mode}
        [subscriptions.sequences]
        source.embedded.queue = 'sequences'
        handler = 'acme/sql'
        concurrency = 1
        max_deliveries = 1
        dead_letter.embedded.queue = 'failed-{round}'"
    ));
    let host = env.start();
    env.publish_all("sequences", &[], messages);
    host.wait_until(BUILD_TIMEOUT, "all answers", || {
        let status = host.status_of("subscriptions", "sequences");
        let count = |name: &str| status[name].as_u64().unwrap_or_default();
        count("handled") + count("rejected") >= SEQUENCES_OF_A_ROUND && count("in_flight") == 0
    });

    let mut answers = BTreeMap::new();
    for message in
        [env.peek(&format!("results-{round}")), env.peek(&format!("failed-{round}"))].concat()
    {
        let body: Value =
            serde_json::from_str(message["body"].as_str().expect("a text")).expect("JSON");
        let error = message["headers"]["rejectionMessage"].to_string();
        answers.insert(
            body["number"].as_u64(),
            body["result"].as_str().map(str::to_owned).ok_or(error),
        );
    }
    assert_eq!((host.stop(), answers.len()), (0, messages.len()));
    answers.into_values().collect()
}
