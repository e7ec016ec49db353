//! Starts the servers in this folder, and talks to them with their own client, `redis-cli`.
#![allow(dead_code, reason = "each test program uses a part")]

use std::process::Command;
use std::time::{Duration, Instant};

use pumphouse_test_brokers::Service;
use serde_json::Value;

const LOAD_TIMEOUT: Duration = Duration::from_secs(60);

/// A running server with an append-only file. Killed when dropped.
pub(crate) struct Server {
    pub(crate) service: Service,
}

impl Server {
    /// `name` is that of a folder here. `options` are those of the server's command line.
    pub(crate) async fn start(name: &str, options: &[&str]) -> Self {
        let service = Service::start_from_broker_folder(name, options).await;
        let server = Self { service: service.expect("the server starts") };
        server.wait_until_loaded();
        server
    }

    /// Kills the server, and starts it again with its files.
    pub(crate) async fn restart(&mut self) {
        self.service.restart().await.expect("the server starts again");
        self.wait_until_loaded();
    }

    /// The server accepts connections before it has read its files.
    fn wait_until_loaded(&self) {
        let started = Instant::now();
        while self.try_run(&["PING"]).is_err_and(|error| error.contains("LOADING")) {
            assert!(started.elapsed() < LOAD_TIMEOUT, "the server is still loading");
            std::thread::sleep(Duration::from_millis(10));
        }
    }

    pub(crate) fn address(&self) -> String {
        format!("127.0.0.1:{}", self.service.port())
    }

    pub(crate) fn url(&self) -> String {
        format!("redis://{}", self.address())
    }

    /// Runs a command whose words have no spaces.
    pub(crate) fn run_line(&self, line: &str) -> Value {
        self.run(&Vec::from_iter(line.split_whitespace()))
    }

    /// Runs a command, and returns its reply. A reply that is plain text becomes a string.
    pub(crate) fn run(&self, words: &[&str]) -> Value {
        let reply = self.try_run(words).unwrap_or_else(|error| panic!("{words:?}: {error}"));
        serde_json::from_str(&reply).unwrap_or(Value::String(reply))
    }

    fn try_run(&self, words: &[&str]) -> Result<String, String> {
        let mut client = Command::new(self.service.installation().join("server/bin/redis-cli"));
        client.args(["-e", "--json", "-p", &self.service.port().to_string()]).args(words);
        let output = client.output().expect("redis-cli runs");
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        if output.status.success() { Ok(text) } else { Err(text) }
    }

    /// Adds an entry with only a body, and returns its id.
    pub(crate) fn add(&self, stream: &str, body: &str) -> String {
        self.run(&["XADD", stream, "*", "body", body]).as_str().expect("an id").to_owned()
    }

    /// The number of entries that a stream's first group hasn't acknowledged.
    pub(crate) fn unfinished(&self, stream: &str) -> u64 {
        let group = &self.run(&["XINFO", "GROUPS", stream])[0];
        // The server may not know the lag of a group that was created in the middle of its stream.
        let unread = group["lag"].as_u64().unwrap_or_else(|| {
            let after = format!("({}", group["last-delivered-id"].as_str().expect("an id"));
            self.run(&["XRANGE", stream, &after, "+"]).as_array().expect("entries").len() as u64
        });
        unread + group["pending"].as_u64().expect("a number")
    }

    /// The fields of each entry, as a JSON object.
    pub(crate) fn entries(&self, stream: &str) -> Vec<Value> {
        let to_object = |entry: &Value| {
            let fields = entry[1].as_array().expect("fields").chunks(2);
            Value::from_iter(fields.map(|it| (it[0].as_str().expect("a name"), it[1].clone())))
        };
        let entries = self.run(&["XRANGE", stream, "-", "+"]);
        entries.as_array().expect("entries").iter().map(to_object).collect()
    }

    /// The number of connections that wait in a blocking command.
    pub(crate) fn blocked_clients(&self) -> u64 {
        let info = self.run(&["INFO", "clients"]);
        let mut lines = info.as_str().expect("a text").lines();
        let count = lines.find_map(|line| line.strip_prefix("blocked_clients:"));
        count.expect("the number").parse().expect("a number")
    }
}
