//! Checks the Markdown pages: their links and their index.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use pumphouse_e2e::root;

#[test]
fn every_link_leads_to_a_file_and_its_heading() {
    let mut broken = Vec::new();
    // Skip the files in folders named `texts`. Other pages are generated from them, and the links
    // are checked there.
    for page in pages().iter().filter(|page| !page.path.contains("/texts/")) {
        for link in links(&page.text) {
            if resolve(&page.path, &link).is_none() {
                broken.push(format!("{}: {link}", page.path));
            }
        }
    }
    assert!(broken.is_empty(), "these links are broken:\n{}", broken.join("\n"));
}

#[test]
fn every_path_in_docs_that_a_file_names_exists() {
    let mut missing = Vec::new();
    for file in text_files() {
        for path in paths_in_docs(&file.text) {
            if resolve("README.md", path).is_none() {
                missing.push(format!("{}: {path}", file.path));
            }
        }
    }
    assert!(missing.is_empty(), "these paths don't exist:\n{}", missing.join("\n"));
}

#[test]
fn the_index_lists_every_page() {
    let pages = pages();
    let (decisions, others): (Vec<_>, Vec<_>) = pages
        .iter()
        .map(|page| page.path.as_str())
        .filter(|path| path.starts_with("docs/"))
        .partition(|path| path.starts_with("docs/adr/0"));

    for (index, mut paths) in [("docs/README.md", others), ("docs/adr/README.md", decisions)] {
        let links = links(&fs::read_to_string(root().join(index)).unwrap());
        let listed: BTreeSet<_> = links.iter().filter_map(|link| resolve(index, link)).collect();
        paths.retain(|path| *path != index && !listed.contains(&root().join(path)));
        assert!(paths.is_empty(), "{index} needs links to {paths:?}");
    }
}

/// An ADR records why we decided something, and isn't updated like a guide.
#[test]
fn no_guide_sends_its_reader_to_an_adr() {
    let folders = ["docs/guides/", "docs/brokers/"];
    for page in pages().iter().filter(|page| folders.iter().any(|it| page.path.starts_with(it))) {
        let links = links(&page.text);
        let adr = links.iter().find(|link| link.contains("adr/"));
        assert_eq!(adr, None, "{}: explain the behaviour here, or in the reference", page.path);
    }
}

#[test]
fn links_and_headings_are_read_as_github_reads_them() {
    let page = "# `[host]` isn't [a_b](one.md)?\n\
                `calls[0](no)` [`x`](two.md#x) [web](https://example.com) <img src=\"three.png\">\n\
                ```sh\n# a comment with [brackets](no)\n```\n\
                [name]: four.md\n\
                ## Twice\n## Twice\n";
    assert_eq!(links(page), ["one.md", "two.md#x", "three.png", "four.md"]);
    assert_eq!(Vec::from_iter(anchors(page)), ["host-isnt-a_b", "twice", "twice-1"]);

    let comment = "See ../docs/tutorial.md. Not https://example.com/docs/other.md";
    assert_eq!(Vec::from_iter(paths_in_docs(comment)), ["docs/tutorial.md"]);
}

pub(crate) struct File {
    /// Relative to the repository.
    pub(crate) path: String,
    pub(crate) text: String,
}

/// The text files that Git tracks.
pub(crate) fn text_files() -> Vec<File> {
    let output = Command::new("git").args(["ls-files", "-z"]).current_dir(root()).output().unwrap();
    let paths = String::from_utf8(output.stdout).unwrap();
    assert!(!paths.is_empty(), "git lists no files: {}", String::from_utf8_lossy(&output.stderr));

    let read = |path: &str| {
        let text = fs::read_to_string(root().join(path)).ok()?;
        Some(File { path: path.to_owned(), text })
    };
    paths.split_terminator('\0').filter_map(read).collect()
}

fn pages() -> Vec<File> {
    text_files().into_iter().filter(|file| is_page(Path::new(&file.path))).collect()
}

fn is_page(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "md")
}

/// The file that a link on this page leads to. `None` if the file or its heading is missing.
fn resolve(page: &str, link: &str) -> Option<PathBuf> {
    let (path, anchor) = link.split_once('#').unwrap_or((link, ""));
    let page = root().join(page);
    let target = if path.is_empty() { page } else { page.parent()?.join(path) };
    let target = target.canonicalize().ok()?;

    if anchor.is_empty() || !is_page(&target) {
        return Some(target);
    }
    anchors(&fs::read_to_string(&target).ok()?).contains(anchor).then_some(target)
}

fn lines_outside_code(page: &str) -> impl Iterator<Item = &str> {
    let mut is_code = false;
    page.lines().filter(move |line| {
        let is_fence = line.trim_start().starts_with("```");
        is_code ^= is_fence;
        !is_code && !is_fence
    })
}

/// The targets of links and images. Other sites are left out, so that the test needs no network.
fn links(page: &str) -> Vec<String> {
    let mut links = Vec::new();
    for line in lines_outside_code(page) {
        let prose: String = line.split('`').step_by(2).collect();
        for start in ["](", "src=\"", "href=\"", "]: "] {
            let rests = prose.split(start).skip(1);
            let targets = rests.filter_map(|rest| rest.split([')', '"', ' ']).next());
            links.extend(targets.filter(|target| !target.contains("://")).map(str::to_owned));
        }
    }
    links
}

fn anchors(page: &str) -> BTreeSet<String> {
    let mut anchors = BTreeSet::new();
    for heading in lines_outside_code(page).filter(|line| line.starts_with('#')) {
        let name = anchor(heading.trim_start_matches('#').trim());
        let mut unique = name.clone();
        let mut repeats = 0;
        while !anchors.insert(unique) {
            repeats += 1;
            unique = format!("{name}-{repeats}");
        }
    }
    anchors
}

fn anchor(heading: &str) -> String {
    let mut parts = heading.split("](");
    let mut text = parts.next().unwrap_or_default().to_owned();
    text.extend(parts.filter_map(|part| part.split_once(')')).map(|(_target, rest)| rest));

    text.retain(|c| c.is_alphanumeric() || " -_".contains(c));
    text.to_lowercase().replace(' ', "-")
}

/// The files in `docs` that a text names, for example in a comment or an error.
fn paths_in_docs(text: &str) -> impl Iterator<Item = &str> {
    text.lines()
        .filter(|line| line.contains("docs/"))
        .flat_map(|line| line.split(|c: char| !c.is_alphanumeric() && !"/.-_#".contains(c)))
        .map(|word| word.trim_matches(['.', '/']))
        .filter(|word| word.starts_with("docs/") && word.contains('.'))
}
