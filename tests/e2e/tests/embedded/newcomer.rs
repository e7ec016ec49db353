//! Follows `docs/handlers.md` and the commands that `pumphouse new` prints, in every language.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use pumphouse_e2e::{Host, LONG, Ran, Scene, binary, digest, root, run_within};
use serde_json::Value;

pumphouse_e2e::tests! {
    a_newcomer_gets_from_nothing_to_a_replaced_handler,
    a_newcomer_with_c_gets_to_a_component,
    a_newcomer_with_go_gets_to_a_component,
    a_newcomer_with_javascript_gets_to_a_component,
    a_newcomer_with_typescript_gets_to_a_component,
    a_newcomer_with_python_gets_to_a_component,
}

/// Time for one command on a busy machine: it may download a compiler or compile Python's interpreter.
const STEP: Duration = Duration::from_secs(600);

/// If this variable is set, as in CI, a missing tool fails the test.
const ALL: &str = "PUMPHOUSE_ALL_GUESTS";

fn a_newcomer_gets_from_nothing_to_a_replaced_handler() {
    let scene = Scene::new(&documented("toml")[0]);
    build(&scene, "rust", "3 passed");
    let deployed = scene.path("handlers/orders.wasm");
    fs::create_dir_all(scene.path("handlers")).unwrap();
    fs::copy(component(&scene), &deployed).unwrap();
    let commands = documented("sh").concat();
    let run = |command: &str| {
        let commands = commands.lines().filter(|line| line.starts_with(command));
        commands.map(|line| shell(&scene, scene.path(""), line)).collect::<Vec<Ran>>()
    };
    assert!(run("pumphouse check")[0].stdout.contains("0 errors, 0 warnings"));
    let host = scene.start();
    assert_eq!(run("pumphouse publish").len(), 3);
    host.until(LONG, "one message in each place", || {
        let waiting = |queue| scene.peek(queue).len();
        waiting("orders") == 0
            && waiting("orders-invalid") == 1
            && waiting("orders-dead-letter") == 1
    });
    assert_eq!(run("pumphouse peek").len(), 2);
    assert_eq!(acknowledged(&host), 1.0);
    replace(&scene, &host, &deployed);
    assert_eq!(host.stop(), 0);
}

fn a_newcomer_with_c_gets_to_a_component() {
    try_build("c", "python3", "3 passed, 0 failed");
}

fn a_newcomer_with_go_gets_to_a_component() {
    try_build("go", "go", "ok  \torders");
}

fn a_newcomer_with_javascript_gets_to_a_component() {
    try_build("js", "npm", "# pass 3");
}

fn a_newcomer_with_typescript_gets_to_a_component() {
    try_build("ts", "npm", "# pass 3");
}

fn a_newcomer_with_python_gets_to_a_component() {
    try_build("python", "python3", "Ran 3 tests");
}

/// The code blocks of `docs/handlers.md` in this language.
fn documented(language: &str) -> Vec<String> {
    let page = fs::read_to_string(root().join("docs/handlers.md")).unwrap();
    let start = format!("```{language}\n");
    let blocks = page.split(&start).skip(1);
    blocks.map(|rest| rest.split("```").next().unwrap().to_owned()).collect()
}

fn component(scene: &Scene) -> PathBuf {
    scene.path("orders/target/wasm32-wasip2/release/orders.wasm")
}

fn acknowledged(host: &Host) -> f64 {
    host.metrics().sum("pumphouse_deliveries_total", &[("outcome", "ack")])
}

/// Changes the handler, builds it and copies it over the old file.
fn replace(scene: &Scene, host: &Host, deployed: &Path) {
    let source = scene.path("orders/src/lib.rs");
    let text = fs::read_to_string(&source).unwrap();
    assert!(text.contains("1..=100"), "{text}");
    fs::write(&source, text.replace("1..=100", "1..=1000")).unwrap();
    shell(scene, scene.path("orders"), "cargo build --release --target wasm32-wasip2");
    fs::copy(component(scene), deployed).unwrap();
    let wanted = digest(deployed);
    host.until(LONG, "the new version", || {
        scene.command("status", &[]).ok().stdout.contains(&wanted[..12])
    });
    scene.publish("orders", &Value::from(r#"{"quantity": 500}"#));
    host.until(LONG, "an answer of the new version", || acknowledged(host) == 2.0);
}

#[expect(clippy::print_stderr, reason = "says what is skipped")]
fn try_build(language: &str, tool: &str, tested: &str) {
    if is_installed(tool) {
        build(&Scene::new(""), language, tested);
    } else {
        assert!(std::env::var_os(ALL).is_none(), "{tool} is not installed");
        eprintln!("skipped: {tool} is not installed");
    }
}

/// Creates a project in the folder `orders` and runs every command that `new` prints.
fn build(scene: &Scene, language: &str, tested: &str) {
    let new = ["new", "orders", "--lang", language];
    let created = run_within(LONG, &mut scene.pumphouse(&new), "").ok();
    let steps = steps(&created.stdout);
    let ran: Vec<Ran> = steps.iter().map(|step| shell(scene, scene.path("orders"), step)).collect();
    let printed =
        |text: &str| ran.iter().any(|ran| ran.stdout.contains(text) || ran.stderr.contains(text));
    assert!(printed(tested), "{ran:#?}");
    assert!(ran.last().unwrap().stdout.contains(r#""outcome": "ack""#), "{ran:#?}");
}

fn is_installed(tool: &str) -> bool {
    let version = if tool == "go" { "version" } else { "--version" };
    let mut command = Command::new(tool);
    command.arg(version).stdout(Stdio::null()).stderr(Stdio::null());
    command.status().is_ok_and(|status| status.success())
}

/// The printed commands without their comments. The first changes the folder.
fn steps(printed: &str) -> Vec<String> {
    let indented = printed.lines().filter_map(|line| line.strip_prefix("  "));
    let commands = indented.map(|line| line.split("   #").next().unwrap().trim().to_owned());
    let steps: Vec<String> = commands.filter(|step| !step.starts_with("cd ")).collect();
    assert!(steps.len() > 2 && steps.last().unwrap().starts_with("pumphouse invoke"), "{steps:?}");
    steps
}

/// Runs a command in a shell without Cargo's variables.
fn shell(scene: &Scene, folder: PathBuf, command: &str) -> Ran {
    let programs = scene.path("bin");
    fs::create_dir_all(&programs).unwrap();
    let _ = symlink(binary(), programs.join("pumphouse"));
    let path = std::env::var("PATH").unwrap();
    let mut shell = Command::new("sh");
    shell.args(["-c", command]).current_dir(folder);
    for (name, _) in std::env::vars_os() {
        if name.to_string_lossy().starts_with("CARGO") && name != "CARGO_HOME" {
            shell.env_remove(name);
        }
    }
    shell.env("PATH", format!("{}:{path}", programs.display()));
    // All tests share Zig's compiled standard library.
    shell.env("ZIG_GLOBAL_CACHE_DIR", root().join("target/test-servers/guests/zig"));
    shell.env("NO_COLOR", "1").env("PIP_DISABLE_PIP_VERSION_CHECK", "1");
    run_within(STEP, &mut shell, "").ok()
}
