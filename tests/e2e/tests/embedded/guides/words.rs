//! What users read has the words of the glossary, and none of their synonyms. Another product's name
//! for something belongs between backticks.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use pumphouse_e2e::{binary, root, run};

pumphouse_e2e::tests! {
    synonyms_are_found_in_prose_only,
    the_pages_have_no_synonyms,
    the_help_has_no_synonyms,
    the_web_ui_and_the_api_have_no_synonyms,
}

/// Each word, and what must not replace it.
const SYNONYMS: &[(&str, &[&str])] = &[
    ("handler", &["guest", "plugin", "binding"]),
    ("broker", &["transport"]),
    ("embedded broker", &["built in broker"]),
    ("destination", &["sink"]),
    ("subscription", &["pump"]),
    ("delivery", &["attempt"]),
    ("call", &["invocation"]),
    ("outcome", &["verdict"]),
    ("defer", &["nack", "requeue"]),
    ("dead letter", &["dlq", "poison message", "failed message"]),
    ("redrive", &["replay"]),
    ("component", &["artifact"]),
    ("version", &["revision"]),
    ("grant", &["capability", "capabilities"]),
    ("store", &["state store"]),
    ("body", &["payload"]),
    ("folder", &["directory", "directories"]),
    ("limit", &["quota", "budget"]),
    ("admin API", &["admin listener"]),
];

fn find_synonyms(place: &str, text: &str) -> Vec<String> {
    let words = text.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty());
    let text = format!(" {} ", Vec::from_iter(words).join(" ").to_lowercase());

    let mut found = Vec::new();
    for (word, synonyms) in SYNONYMS {
        for synonym in *synonyms {
            if ["", "s"].iter().any(|ending| text.contains(&format!(" {synonym}{ending} "))) {
                found.push(format!("{place}: write {word}, not {synonym}"));
            }
        }
    }
    found
}

/// Leaves out code and the targets of links.
fn prose(markdown: &str) -> String {
    let outside =
        |text: &str, mark: &str| Vec::from_iter(text.split(mark).step_by(2)).join(" code ");
    let text = outside(&outside(markdown, "```"), "`");
    let mut parts = text.split("](");
    let first = parts.next();
    first.into_iter().chain(parts.map(|part| &part[part.find(')').unwrap_or(0)..])).collect()
}

fn read(path: impl AsRef<Path>) -> String {
    fs::read_to_string(root().join(path)).unwrap()
}

fn pages(path: PathBuf) -> Vec<PathBuf> {
    if path.is_dir() && !path.ends_with("adr") && !path.ends_with("results") {
        return fs::read_dir(path)
            .unwrap()
            .flat_map(|entry| pages(entry.unwrap().path()))
            .collect();
    }
    let is_page = [".md", ".md.in"].iter().any(|ending| path.to_str().unwrap().ends_with(ending));
    Vec::from_iter(is_page.then_some(path))
}

fn synonyms_are_found_in_prose_only() {
    let page = "Pumphouse's `sink` [DLQs](guests/a.md)\n```\npayload\n```\nA built-in\nbroker.";
    assert_eq!(
        find_synonyms("a", &prose(page)),
        ["a: write embedded broker, not built in broker", "a: write dead letter, not dlq"]
    );
}

fn the_pages_have_no_synonyms() {
    let pages =
        ["README.md", "docs", "host/cli/template"].map(|it| pages(root().join(it))).concat();
    assert!(pages.iter().any(|page| page.ends_with("glossary.md")), "{pages:?}");

    let check = |page: &PathBuf| find_synonyms(page.to_str().unwrap(), &prose(&read(page)));
    let found = Vec::from_iter(pages.iter().flat_map(check));
    assert!(found.is_empty(), "{found:#?}");
}

fn the_help_has_no_synonyms() {
    let output = |arguments: &[&str]| run(Command::new(binary()).args(arguments), "").ok().stdout;

    // The completions name every command, also the hidden ones: `pumphouse__tokens,create)`.
    let completions = output(&["completions", "bash"]);
    let mut commands = vec![String::new()];
    for line in completions.lines() {
        let case = line.trim().strip_prefix("pumphouse").and_then(|it| it.strip_suffix(')'));
        if let Some((parent, name)) = case.and_then(|case| case.split_once(',')) {
            let parent = parent.replace("__subcmd", "").trim_matches('_').replace("__", "-");
            commands.push(format!("{parent} {name}"));
        }
    }
    assert!(commands.iter().any(|it| it == "dead-letters redrive"), "{commands:?}");

    let mut found = Vec::new();
    for command in commands.iter().filter(|command| !command.contains("help")) {
        let help = output(&Vec::from_iter(command.split_whitespace().chain(["--help"])));
        found.extend(find_synonyms(&format!("{command} --help"), &prose(&help)));
        assert!(!help.contains("docs/"), "an installed program has no docs/: {help}");
    }
    assert!(found.is_empty(), "{found:#?}");
}

/// The bundle is minified, so it has the texts, but no comments and no names of variables.
fn the_web_ui_and_the_api_have_no_synonyms() {
    let files =
        ["host/admin/ui/public/app.js", "host/admin/ui/public/index.html", "docs/openapi.json"];
    // That is an option of the library for charts.
    let text = |file| read(file).replace(".plugins", "");
    let found = files.map(|file| find_synonyms(file, &text(file))).concat();
    assert!(found.is_empty(), "{found:#?}");
}
