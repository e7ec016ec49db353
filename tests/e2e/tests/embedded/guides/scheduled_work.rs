//! Follows the guide to scheduled work. Neither cron nor Kubernetes runs here, so the tests run the
//! commands that the guide gives them.

use std::fs;

use pumphouse_e2e::{TIMEOUT, TestEnv, root, run};
use pumphouse_test_brokers::Postgres;
use serde_json::Value;
use tokio::runtime::Runtime;

use crate::support::snapshots::JAVASCRIPT;
use crate::support::terminal::{Terminal, code_blocks, read_page};

pumphouse_e2e::tests! {
    a_report_that_cron_starts_again_runs_once: javascript,
    a_cron_job_publishes_without_a_host_and_without_its_secrets: pgmq,
}

const PAGE: &str = "docs/guides/scheduled-work.md";

fn a_report_that_cron_starts_again_runs_once() {
    let env = TestEnv::new("");
    let mut terminal = Terminal::with_snapshot(&env, &JAVASCRIPT);
    let page = read_page(PAGE).replace("report for 2027-01-04", "report for …");
    for (language, text) in code_blocks(&page) {
        match language {
            "sh" if text.starts_with("# ") => terminal.follow(("file", text)),
            "crontab" => {
                let (_schedule, command) = text.split_once(" * * * ").unwrap();
                let command = command.replace("/srv", env.path("").to_str().unwrap());
                terminal.run(&format!("(cd / && {})", command.trim_end()), "");
            }
            "yaml" => {}
            _ => terminal.follow((language, text)),
        }
    }

    // The script has run three times. If the day has changed meanwhile, there are two reports.
    wait_until_handled(&terminal, 3);
    let acks = terminal.host().metrics().sum("pumphouse_deliveries_total", &[("outcome", "ack")]);
    assert!(acks < 3.0, "{acks}");

    // The guide's last change lets the handler find the day without a body.
    terminal.run("pumphouse deploy", "…");
    terminal.run("pumphouse publish reports --body {} --header idempotency-key=job-1", "…");
    wait_until_handled(&terminal, 4);
}

/// Waits for this many messages, including those that were skipped as duplicates.
fn wait_until_handled(terminal: &Terminal<'_>, count: u64) {
    let host = terminal.host();
    host.wait_until(TIMEOUT, "the messages", || {
        host.status_of("subscriptions", "reports")["handled"] == count
    });
}

fn a_cron_job_publishes_without_a_host_and_without_its_secrets() {
    let runtime = Runtime::new().unwrap();
    let postgres = runtime.block_on(Postgres::start()).unwrap();
    let url = runtime.block_on(postgres.create_database()).unwrap();

    let page = read_page(PAGE);
    let block = |wanted| code_blocks(&page).find(|(language, _)| *language == wanted).unwrap().1;
    let manifests = fs::read_to_string(root().join("deploy/kubernetes/pumphouse.toml")).unwrap();
    let (host_section, _) = manifests.split_once("[sqs]").unwrap();
    let reports = block("toml").replace("embedded.", "pgmq.").replace("-dead-letter", "_dead");
    let broker = "[pgmq]\nurl = { env = 'QUEUES_URL' }\nprovision = 'create'\n";
    let mut env = TestEnv::new(&[&reports, broker].concat());
    env.set_var("QUEUES_URL", &url);

    // A host creates the queue, and has stopped when the job runs.
    let database = runtime.block_on(Postgres::connect(&url)).unwrap();
    let messages =
        || runtime.block_on(database.query("SELECT headers::text FROM pgmq.q_reports", &[]));
    let host = env.spawn();
    host.wait_until(TIMEOUT, "the queue", || messages().is_ok());
    assert_eq!(host.stop(), 0);

    let pod = env.path("pod");
    fs::create_dir(&pod).unwrap();
    fs::write(pod.join("pumphouse.toml"), [host_section, &reports, broker].concat()).unwrap();

    let arguments = block("yaml").lines().find_map(|line| line.trim().strip_prefix("args: "));
    let arguments = arguments.unwrap().replace("$(JOB)", "start-report-1");
    let arguments: Vec<String> = serde_json::from_str(&arguments).unwrap();
    let _ = run(env.pumphouse(&arguments).current_dir(pod), "").ok();

    let headers: Value = serde_json::from_str(messages().unwrap()[0].get(0)).unwrap();
    assert_eq!(headers["idempotency-key"], "start-report-1");
}
