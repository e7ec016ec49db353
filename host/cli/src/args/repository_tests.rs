//! Finds every command line for this program in the repository's files, such as guides, Dockerfiles
//! and error messages, and checks that the real parser accepts it.

use std::fs;
use std::path::Path;
use std::sync::LazyLock;

use clap::Command;
use ignore::WalkBuilder;
use regex_lite::Regex;

use super::help::command;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

/// The paths that aren't searched: Git's data, the minified web UI, and the files that test the
/// parser with odd commands.
const SKIPPED: [&str; 4] = [".git", "public/app.js", "args/tests.rs", "args/repository_tests.rs"];

/// Texts that follow the program's name, but aren't commands: two log messages, the name of an SQL
/// session, and a syntax that ADR 63 mentions in order to reject it.
const NOT_COMMANDS: [&str; 4] = ["started", "stopped", "handler", "run FILE"];

/// Valid values for the placeholders that the parser would refuse.
const PLACEHOLDERS: [(&str, &str); 3] = [("ROLE", "read"), ("{verb}", "redrive"), ("…", "")];

/// One word of a shell command.
const WORD: &str = r#"(?:'[^']*'|"[^"]*"|[^\s'"`#|&;<>()\\]+)"#;

#[test]
fn every_command_in_the_repository_is_valid() {
    let mut parser = command();
    let (mut places, mut errors) = (Vec::new(), Vec::new());
    for (path, text) in text_files() {
        for (line, found) in find_commands(&path, &text) {
            places.push(format!("{path}:{line}"));
            if let Some(error) = found.error(&mut parser) {
                errors.push(format!("{path}:{line}: pumphouse {}: {error}", found.arguments));
            }
        }
    }
    assert!(errors.is_empty(), "these commands are invalid:\n{}", errors.join("\n"));

    // The search must find a command in each of these places. Otherwise, a broken pattern would let
    // the test pass.
    let sources = "Dockerfile docker-compose.yaml .github/workflows/ README.md docs/ examples/ \
                   cli/template/ args/help.rs ui/views/ worker/src/ .py: .js: .go:";
    for source in sources.split(' ') {
        assert!(places.iter().any(|place| place.contains(source)), "no command in {source}");
    }
}

#[test]
fn an_invalid_command_is_found_in_each_form() {
    for (path, text) in [
        ("Dockerfile", r#"RUN ["/usr/local/bin/pumphouse", "version"]"#),
        ("Dockerfile", "ENTRYPOINT [\"/pumphouse\", \"run\"]\nCMD [\"run\"]"),
        ("docker-compose.yaml", "  image: other\n  command: sh\n\n  command: run --wrong"),
        ("docker-compose.yaml", "  test: [CMD, pumphouse, status, --wrong]"),
        ("deploy/a.yaml", "  image: pumphouse\n  args: [run, --wrong]"),
        ("deploy/a.yaml", "  args:\n    - run\n    - --wrong"),
        ("workflow.yaml", "- run: target/release/pumphouse version"),
        ("a.service", "ExecStart=/usr/local/bin/pumphouse run a.toml"),
        ("a.md", "$ pumphouse build && pumphouse deploy --canary 200%"),
        ("a.md", "Use `pumphouse pause`:\n\n    pumphouse pause  # lacks its argument"),
        ("a.toml", "#   A=b pumphouse publish a --body '{\"a\": 1}' \\\n#     --wrong"),
        ("a.py", "raise Error(f'run `pumphouse build --wrong {entry}`')"),
        ("a.rs", "/// See `pumphouse\n/// tokens wrong`."),
        ("a.rs", r#"host.command_line("status --wrong")"#),
        ("ui/a.js", r#"command("logs", { handler: name, wrong: true })"#),
        ("a.js", r#"spawn("pumphouse", ["invoke", file, "-", "--wrong", ...options])"#),
    ] {
        let found = find_commands(path, text);
        let errors = Vec::from_iter(found.iter().filter_map(|(_, it)| it.error(&mut command())));
        assert_eq!(errors.len(), 1, "{text}: {errors:?}");
    }
}

#[test]
fn the_release_workflow_accepts_only_the_tag_of_this_version() {
    let workflow = fs::read_to_string(format!("{ROOT}/.github/workflows/release.yaml")).unwrap();
    let pattern = &regex(r#"--version \| grep -F "(.*)""#).captures(&workflow).unwrap()[1];
    let output = command().render_long_version();
    let accepts = |tag| output.contains(&pattern.replace("${GITHUB_REF_NAME#v}", tag));

    let version = env!("CARGO_PKG_VERSION");
    assert!(accepts(version), "{output}");
    assert!(!accepts(version.rsplit_once('.').unwrap().0), "{output}");
}

struct Found {
    arguments: String,
    /// Whether the command is quoted in prose or in a string. Such a mention may give only the
    /// command's name, without its required arguments.
    is_in_sentence: bool,
}

impl Found {
    fn complete(arguments: String) -> Self {
        Self { arguments, is_in_sentence: false }
    }

    fn error(&self, parser: &mut Command) -> Option<String> {
        let fill = |text: String, (placeholder, value)| text.replace::<&str>(placeholder, value);
        let line = PLACEHOLDERS.into_iter().fold(format!("pumphouse {}", self.arguments), fill);
        let Some(words) = shlex::split(&line) else { return Some("unclosed quote".to_owned()) };

        let is_only_name = words[1..].iter().try_fold(&*parser, Command::find_subcommand).is_some();
        if self.is_in_sentence && is_only_name {
            return None;
        }
        // Clap also returns the output of `--help` and `--version` as errors.
        let error = parser.try_get_matches_from_mut(words).err().filter(clap::Error::use_stderr)?;
        error.to_string().split("\n\n").next().map(str::to_owned)
    }
}

/// The path and the text of each file that `.gitignore` allows.
fn text_files() -> impl Iterator<Item = (String, String)> {
    let mut walk = WalkBuilder::new(ROOT);
    walk.hidden(false).parents(false).git_global(false).require_git(false);
    walk.filter_entry(|entry| !SKIPPED.iter().any(|name| entry.path().ends_with(name)));
    walk.sort_by_file_path(Path::cmp).build().filter_map(|entry| {
        let path = entry.unwrap().into_path();
        let text = fs::read_to_string(&path).ok()?;
        Some((path.strip_prefix(ROOT).unwrap().display().to_string(), text))
    })
}

/// The commands in a file, with the numbers of their lines.
fn find_commands(path: &str, text: &str) -> Vec<(usize, Found)> {
    let has_containers =
        ["Dockerfile", "docker-compose", "deploy/"].iter().any(|start| path.starts_with(start));
    let mut found = if has_containers { find_in_containers(text) } else { Vec::new() };

    let mut lines = (1..).zip(text.lines());
    while let Some((number, line)) = lines.next() {
        // Regular expressions are slow in a debug build.
        if !["pumphouse", "command(", "command_line("].iter().any(|word| line.contains(word)) {
            continue;
        }
        let mut line = line.to_owned();
        while is_continued(&line)
            && let Some((_, next)) = lines.next()
        {
            let next = next.trim_start_matches([' ', '#', '/', '!']);
            line = format!("{} {next}", line.trim_end_matches([' ', '\\']));
        }

        found.extend(find_in_text(&line).into_iter().map(|it| (number, it)));
        if Path::new(path).extension().is_some_and(|it| it == "js") {
            found.extend(find_in_javascript(&line).map(|it| (number, it)));
        }
    }
    found.retain(|(_, it)| !NOT_COMMANDS.contains(&it.arguments.as_str()));
    found
}

fn is_continued(line: &str) -> bool {
    line.ends_with('\\') || line.rsplit_once("`pumphouse").is_some_and(|it| !it.1.contains('`'))
}

/// Finds commands between backticks, at the start of a string, and where a shell would run them.
fn find_in_text(line: &str) -> Vec<Found> {
    static COMMAND: LazyLock<Regex> = LazyLock::new(|| {
        let sentence = r#"(?<sentence>`|\B["'] *)"#;
        let shell = r"^[\s#/!]*|\$[ (]|[|&;:] |\\n *|RUN |sudo |-- |Exec\w+=";
        let program = r"(?:\w+=\S+ )*(?:[\w./]*/)?pumphouse ";
        let suggestion = r#"command_line\((?:&format!\()?""#;
        let arguments = format!(r"(?<arguments>[a-z-][\w-]*(?:[ =]+{WORD})*)");
        regex(&format!("(?:(?:{sentence}|{shell}){program}|{suggestion}){arguments}"))
    });

    let line = line.replace(" 2>", " >");
    Vec::from_iter(COMMAND.captures_iter(&line).map(|found| Found {
        arguments: found["arguments"].to_owned(),
        is_in_sentence: found.name("sentence").is_some(),
    }))
}

/// Finds `spawn("pumphouse", [word])`, and the web UI's `command("name", { flag }, [value])`.
fn find_in_javascript(line: &str) -> Option<Found> {
    if let Some(call) = regex(r#"spawn\("pumphouse", \[(.*?)(\.\.\.|\])"#).captures(line) {
        return Some(Found::complete(call[1].replace(',', "")));
    }

    let call = regex(r#"\bcommand\("(.*?)"(?:, \{(.*?)\})?(, \[)?"#).captures(line)?;
    let mut words = vec![call[1].to_owned()];
    let flags = call.get(2).map_or("", |it| it.as_str()).split_terminator(',').map(str::trim);
    words.extend(flags.map(|flag| match flag.split_once(": ").unwrap_or((flag, "true")) {
        (name, "true") => format!("--{name}"),
        (name, _) => format!("--{name} VALUE"),
    }));
    words.extend(call.get(3).map(|_| "VALUE".to_owned()));
    Some(Found::complete(words.join(" ")))
}

/// Finds the arguments that Dockerfiles, Compose files and Kubernetes manifests pass to our image.
/// After an `image` key that names another image, it skips the arguments up to the next blank line.
fn find_in_containers(text: &str) -> Vec<(usize, Found)> {
    let keys = "image|RUN|ENTRYPOINT|CMD|entrypoint|command|args|test";
    let setting = regex(&format!(r"(?m)^[^#\n]*?\b({keys}):?(\s+\[[^\]]*\]|(?:\n +- .*)+| .+)"));
    let (punctuation, program) = (regex(r#"[\[\]",]|\n +- "#), regex(r"^(CMD +)?\S*pumphouse\b"));

    let (mut found, mut entry_point) = (Vec::new(), String::new());
    let mut other_image = None;
    for setting in setting.captures_iter(text) {
        let before = &text[..setting.get(0).unwrap().start()];
        let paragraph = before.matches("\n\n").count();
        let words = punctuation.replace_all(&setting[2], " ");
        let words = words.trim();
        let after_program = program.find(words).map(|it| &words[it.end()..]);

        let mut add = |words| found.push((before.lines().count() + 1, Found::complete(words)));
        match (&setting[1], after_program) {
            ("image", _) => other_image = after_program.is_none().then_some(paragraph),
            ("ENTRYPOINT" | "entrypoint", Some(rest)) | (_, Some(rest @ "")) => {
                rest.clone_into(&mut entry_point);
            }
            (_, Some(rest)) => add(rest.trim().to_owned()),
            ("CMD" | "command" | "args", None) if other_image != Some(paragraph) => {
                add(format!("{entry_point} {words}").trim().to_owned());
            }
            _ => {}
        }
    }
    found
}

fn regex(pattern: &str) -> Regex {
    Regex::new(pattern).unwrap()
}
