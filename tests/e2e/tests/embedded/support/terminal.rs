//! Follows a page of the documentation as its reader would.
//!
//! | code block | what happens |
//! |---|---|
//! | `sh` | Each line runs, and must succeed. |
//! | `console` | Each line with `$` runs, and must print what follows it. `…` stands for anything. |
//! | `diff` | Changes the file in the current folder that has the old lines. |
//! | any other | Is saved in the file that its first line names. |

use std::collections::HashMap;
use std::fs;
use std::path::PathBuf;
use std::thread::sleep;
use std::time::{Duration, Instant};

use pumphouse_e2e::{Host, Output, TIMEOUT, TestEnv, root, run_within};

use crate::develop::new_project::{COMMAND_TIMEOUT, shell_command};
use crate::support::snapshots::Snapshot;

pub(crate) fn read_page(path: &str) -> String {
    fs::read_to_string(root().join(path)).unwrap()
}

/// The language and the text of each code block.
pub(crate) fn code_blocks(page: &str) -> impl Iterator<Item = (&str, &str)> {
    page.split("```").skip(1).step_by(2).map(|block| block.split_once('\n').unwrap())
}

/// For each id in the documentation, the id that the command really printed.
type Ids = HashMap<String, String>;

pub(crate) struct Terminal<'a> {
    env: &'a TestEnv,
    folder: PathBuf,
    /// The `export` commands so far. Each command runs in a new shell.
    exports: String,
    ids: Ids,
    host: Option<Host>,
    snapshot: Option<&'static Snapshot>,
}

impl<'a> Terminal<'a> {
    pub(crate) fn new(env: &'a TestEnv) -> Self {
        Self {
            env,
            folder: env.path(""),
            exports: String::new(),
            ids: Ids::new(),
            host: None,
            snapshot: None,
        }
    }

    /// Creates a terminal that copies this interpreter snapshot into each project that `cd` enters,
    /// which makes the project's build faster.
    pub(crate) fn with_snapshot(env: &'a TestEnv, snapshot: &'static Snapshot) -> Self {
        Self { snapshot: Some(snapshot), ..Self::new(env) }
    }

    /// The host that `pumphouse run` has started.
    pub(crate) fn host(&self) -> &Host {
        self.host.as_ref().unwrap()
    }

    #[cfg(feature = "cloud")]
    pub(crate) fn stop_host(&mut self) {
        assert_eq!(self.host.take().unwrap().stop(), 0);
    }

    pub(crate) fn follow(&mut self, (language, text): (&str, &str)) {
        match language {
            "sh" => text.lines().for_each(|command| self.run(command, "…")),
            "console" => {
                for step in format!("\n{text}").split("\n$ ").skip(1) {
                    let (command, expected) = step.split_once('\n').unwrap_or((step, ""));
                    self.run(command, expected);
                }
            }
            "diff" => self.edit(text),
            _ => self.save(text),
        }
    }

    pub(crate) fn run(&mut self, command: &str, expected: &str) {
        if let Some(folder) = command.strip_prefix("cd ") {
            self.folder.push(folder);
            if let Some(snapshot) = self.snapshot {
                snapshot.copy_to(&self.folder);
            }
        } else if command.starts_with("export ") {
            self.exports.extend([command, "\n"]);
        } else if command == "pumphouse run" {
            self.start_host();
        } else {
            self.check(command, expected);
        }
    }

    fn check(&mut self, command: &str, shown: &str) {
        let is_typed = |line: &&str| command == "pumphouse dev" && line.starts_with('{');
        let (typed, expected): (Vec<_>, Vec<_>) = shown.trim_end().lines().partition(is_typed);
        let must_fail = ["error:", "failed (", "FAIL "]
            .iter()
            .any(|start| expected.iter().any(|line| line.starts_with(*start)));

        // A person would run the next command later than this test does, when the host has caught
        // up. So a command that changes nothing is repeated until its output matches.
        let only_looks =
            matches!(command, "pumphouse status" | "pumphouse dead-letters" | "pumphouse logs");
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let output = self.execute(command, &typed.join("\n"));
            let (code, stdout) = (output.code, output.stdout_without_progress());
            let actual = Vec::from_iter(stdout.trim_end().lines());
            if (code != 0) == must_fail
                && let Some(ids) = match_all(&expected, &actual, &self.ids, match_line)
            {
                self.ids = ids;
                return;
            }
            assert!(
                only_looks && Instant::now() < deadline,
                "$ {command}\n{shown}\n\nbut it exited with {code}, and printed:\n{stdout}"
            );
            sleep(Duration::from_millis(200));
        }
    }

    fn execute(&self, command: &str, input: &str) -> Output {
        let words = command.split(' ').map(|word| self.ids.get(word).map_or(word, String::as_str));
        let script = format!("exec 2>&1\n{}{}", self.exports, Vec::from_iter(words).join(" "));
        let run = || {
            let mut shell = shell_command(self.env, self.folder.clone(), &script);
            run_within(COMMAND_TIMEOUT, &mut shell, input)
        };
        match self.snapshot {
            Some(snapshot)
                if matches!(command, "pumphouse deploy" | "pumphouse deploy orders.wasm") =>
            {
                snapshot.deploy(run)
            }
            _ => run(),
        }
    }

    /// Gives the host the test's port and state folder, because tests run concurrently.
    fn start_host(&mut self) {
        let file = self.folder.join("pumphouse.toml");
        let config = fs::read_to_string(&file).unwrap();
        let without_host = &config[config.find("[tenants.").unwrap()..];
        fs::write(file, self.env.text(without_host)).unwrap();

        let host = self.env.spawn_command(self.env.pumphouse(&["run"]).current_dir(&self.folder));
        host.wait_until(TIMEOUT, "a ready host", || host.readiness() == 200);
        self.host = Some(host);
    }

    fn save(&self, text: &str) {
        let comment = text.lines().next().unwrap();
        let name = comment.strip_prefix("# ").or(comment.strip_prefix("// ")).expect("a file name");
        let file = self.folder.join(name);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, text).unwrap();
    }

    fn edit(&self, diff: &str) {
        let without = |sign: char| -> String {
            let lines = diff.split_inclusive('\n').filter(|line| !line.starts_with(sign));
            lines.map(|line| &line[1..]).collect()
        };
        let (old, new) = (without('+'), without('-'));

        let mut changes = 0;
        for entry in fs::read_dir(&self.folder).unwrap() {
            let file = entry.unwrap().path();
            let text = fs::read_to_string(&file).unwrap_or_default();
            if text.contains(&old) {
                changes += text.matches(&old).count();
                fs::write(file, text.replace(&old, &new)).unwrap();
            }
        }
        assert_eq!(changes, 1, "exactly one place must have these lines:\n{old}");
    }
}

/// Compares two lists of lines or of words, where `…` in `expected` matches any number of items. If
/// they match, returns `ids` plus any new pairs of a documented and a real id.
fn match_all(
    expected: &[&str],
    actual: &[&str],
    ids: &Ids,
    match_one: fn(&str, &str, &Ids) -> Option<Ids>,
) -> Option<Ids> {
    match (expected, actual) {
        ([], []) => Some(ids.clone()),
        (["…", rest @ ..], _) => {
            (0..=actual.len()).find_map(|skip| match_all(rest, &actual[skip..], ids, match_one))
        }
        ([first, expected @ ..], [other, actual @ ..]) => {
            match_all(expected, actual, &match_one(first, other, ids)?, match_one)
        }
        _ => None,
    }
}

fn match_line(expected: &str, actual: &str, ids: &Ids) -> Option<Ids> {
    let [expected, actual] = [expected, actual].map(|line| Vec::from_iter(line.split_whitespace()));
    match_all(&expected, &actual, ids, match_word)
}

fn match_word(expected: &str, actual: &str, ids: &Ids) -> Option<Ids> {
    let (expected, actual) =
        expected.strip_suffix(')').zip(actual.strip_suffix(')')).unwrap_or((expected, actual));
    let is_id_or_time = |word: &str| {
        word.len() >= 12 && word.chars().all(|c| c.is_ascii_hexdigit() || "-:.TZ".contains(c))
    };
    let is_duration = |word: &str| word.ends_with('s') && word.starts_with(char::is_numeric);

    let mut ids = ids.clone();
    let matches = if is_id_or_time(expected) {
        is_id_or_time(actual) && ids.entry(expected.into()).or_insert(actual.into()) == actual
    } else {
        expected == actual || (is_duration(expected) && is_duration(actual))
    };
    matches.then_some(ids)
}
