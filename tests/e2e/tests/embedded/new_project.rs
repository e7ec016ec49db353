//! Follows `docs/guides/handlers.md` and the README that `pumphouse new` writes, in every language.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;

use pumphouse_e2e::{Host, Output, TIMEOUT, TestEnv, binary, digest, root, run_within};
use serde_json::Value;

pumphouse_e2e::tests! {
    the_guide_leads_from_a_new_project_to_a_replaced_handler,
    a_new_c_project_builds_and_runs,
    a_new_go_project_builds_and_runs,
    a_new_javascript_project_builds_and_runs,
    a_new_typescript_project_builds_and_runs,
    a_new_python_project_builds_and_runs,
}

/// Time for one command on a busy machine: it may download a compiler or compile Python's
/// interpreter.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(600);

const LAMBDA_FUNCTION: &str = r#"
import csv

def main(event, context):
    assert context.get_remaining_time_in_millis() > 0
    failed = [record for record in event["Records"] if record["body"] == "later"]
    return {"batchItemFailures": [{"itemIdentifier": record["messageId"]} for record in failed]}
"#;

fn the_guide_leads_from_a_new_project_to_a_replaced_handler() {
    let env = TestEnv::new("");
    build(&env, "rust", "4 passed");
    let config = fs::read_to_string(env.path("orders/pumphouse.toml")).unwrap();
    let (_host_section, config) = config.split_once("\n\n").unwrap();
    let config = config.replace("max_deliveries = 20", code_blocks("toml")[0].trim());
    env.configure(&config.replace("component = \"", "component = \"orders/"));
    let commands = code_blocks("sh").concat();
    let run = |command: &str| {
        let commands = commands.lines().filter(|line| line.starts_with(command));
        commands.map(|line| shell(&env, env.path(""), line)).collect::<Vec<Output>>()
    };
    assert!(run("pumphouse check")[0].stdout.contains("0 errors, 0 warnings"));
    let host = env.start();
    assert_eq!(run("pumphouse publish").len(), 3);
    host.wait_until(TIMEOUT, "one message in each destination", || {
        let waiting = |queue| env.peek(queue).len();
        waiting("orders") == 0
            && waiting("orders-invalid") == 1
            && waiting("orders-dead-letter") == 1
    });
    assert_eq!(run("pumphouse dead-letters").len(), 2);
    let id = env.peek("orders-invalid")[0]["headers"]["originalMessageId"].clone();
    let find = |queue| env.command("peek", &[queue, "--id", id.as_str().unwrap()]).code;
    assert_eq!((find("orders-invalid"), find("orders-dead-letter")), (0, 1));
    assert_eq!(acknowledged(&host), 1.0);
    replace(&env, &host);
    assert_eq!(host.stop(), 0);
}

fn a_new_c_project_builds_and_runs() {
    build_with("c", "python3", "4 passed, 0 failed");
}

fn a_new_go_project_builds_and_runs() {
    build_with("go", "go", "ok  \torders");
}

fn a_new_javascript_project_builds_and_runs() {
    assert!(is_installed("npm"), "npm is not installed, and a project in JavaScript needs it");
    let env = TestEnv::new("");
    build(&env, "js", "# pass 3");
    let rebuild = |source: &str| {
        fs::write(env.path("orders/handler.js"), source).unwrap();
        let commands = "pumphouse build 2>&1 && pumphouse invoke orders.wasm message.json 2>&1";
        shell(&env, env.path("orders"), &format!("{commands} || true")).stdout
    };

    // A change to the source needs neither a new snapshot nor the compiler.
    let printed = rebuild("import os from 'os'; export const handler = async () => os.EOL;");
    assert!(printed.starts_with("created orders.wasm"), "{printed}");
    assert!(printed.ends_with("\nack\n") && !printed.contains("compiling"), "{printed}");

    let printed = rebuild("export { exec as handler } from 'node:child_process';");
    assert!(printed.starts_with("error: node:child_process isn't supported; "), "{printed}");

    fs::create_dir_all(env.path("orders/node_modules/fast")).unwrap();
    for name in ["binding.gyp", "index.js"] {
        fs::write(env.path("orders/node_modules/fast").join(name), "").unwrap();
    }
    let printed = rebuild("export { handler } from 'fast';");
    assert!(printed.starts_with("error: fast is a native addon; "), "{printed}");
}

fn a_new_typescript_project_builds_and_runs() {
    build_with("ts", "npm", "# pass 3");
}

fn a_new_python_project_builds_and_runs() {
    assert!(is_installed("python3"), "python3 is not installed");
    let env = TestEnv::new("");
    build(&env, "python", "Ran 4 tests");

    let run = |command: &str| shell(&env, env.path("orders"), command).stdout;
    let write = |name: &str, text: &str| fs::write(env.path("orders").join(name), text).unwrap();
    let read = |name: &str| fs::read(env.path("orders").join(name)).unwrap();
    let code = read(".pumphouse/component.wasm");

    write("consumer.py", "import csv\n\nreturn csv\n");
    let error = run("! pumphouse build --entry consumer.main 2>&1");
    assert!(error.contains("consumer.py:3: 'return' outside function"), "{error}");

    // Another function with other imports keeps the code, so the host has nothing to compile.
    write("consumer.py", LAMBDA_FUNCTION);
    write("message.json", r#"{"body": "done"} {"body": "later"}"#);
    fs::remove_file(env.path("orders/pumphouse.toml")).unwrap();
    run("pumphouse build --entry consumer.main");
    // The project remembers that function, but not one that is built into another file.
    run("pumphouse build --entry handler.handle --output other.wasm");
    let tried = run("echo done | pumphouse dev");
    assert!(tried.contains("✓ ack"), "{tried}");
    assert!(read("orders.wasm").starts_with(&code));
    let answers = run("pumphouse invoke orders.wasm message.json || true");
    let outcomes: Vec<_> = answers.lines().filter(|line| !line.starts_with("message ")).collect();
    assert_eq!(outcomes, ["ack", "defer"]);
}

/// The code blocks of `docs/guides/handlers.md` in this language.
fn code_blocks(language: &str) -> Vec<String> {
    let page = fs::read_to_string(root().join("docs/guides/handlers.md")).unwrap();
    let start = format!("```{language}\n");
    let blocks = page.split(&start).skip(1);
    blocks.map(|rest| rest.split("```").next().unwrap().to_owned()).collect()
}

fn component(env: &TestEnv) -> PathBuf {
    env.path("orders/orders.wasm")
}

fn acknowledged(host: &Host) -> f64 {
    host.metrics().sum("pumphouse_deliveries_total", &[("outcome", "ack")])
}

/// Changes the handler and builds it again.
fn replace(env: &TestEnv, host: &Host) {
    let source = env.path("orders/src/lib.rs");
    let text = fs::read_to_string(&source).unwrap();
    assert!(text.contains("1..=100"), "{text}");
    fs::write(&source, text.replace("1..=100", "1..=1000")).unwrap();
    shell(env, env.path("orders"), "pumphouse build");
    let expected = digest(&component(env));
    host.wait_until(TIMEOUT, "the new version", || {
        host.status_of("handlers", "acme/orders")["digest"] == expected.as_str()
    });
    assert!(env.command("status", &[]).ok().stdout.contains(&expected[..12]));
    env.publish("orders", &Value::from(r#"{"quantity": 500}"#));
    host.wait_until(TIMEOUT, "an answer of the new version", || acknowledged(host) == 2.0);
}

fn build_with(language: &str, tool: &str, test_summary: &str) {
    assert!(is_installed(tool), "{tool} is not installed, and a project in {language} needs it");
    build(&TestEnv::new(""), language, test_summary);
}

/// Creates a project in the folder `orders`, and runs the first commands of its README.
fn build(env: &TestEnv, language: &str, test_summary: &str) {
    let new = ["new", "orders", "--lang", language];
    let _ = run_within(TIMEOUT, &mut env.pumphouse(&new), "").ok();
    let steps = steps(&fs::read_to_string(env.path("orders/README.md")).unwrap());
    let output: Vec<Output> =
        steps.iter().map(|step| shell(env, env.path("orders"), step)).collect();
    let printed = |text: &str| {
        output.iter().any(|output| output.stdout.contains(text) || output.stderr.contains(text))
    };
    assert!(printed(test_summary), "{output:#?}");
    assert!(printed("#1 {\"quantity\": 2}\n  ✓ ack"), "{output:#?}");

    let tested = shell(env, env.path("orders"), "pumphouse test");
    assert!(tested.stdout.ends_with("\n3 passed, 0 failed\n"), "{tested:#?}");
    let has_case = |bytes: &[u8]| bytes == b"accepts-an-order";
    assert!(!fs::read(component(env)).unwrap().windows(16).any(has_case));
}

fn is_installed(tool: &str) -> bool {
    let version = if tool == "go" { "version" } else { "--version" };
    let mut command = Command::new(tool);
    command.arg(version).stdout(Stdio::null()).stderr(Stdio::null());
    command.status().is_ok_and(|status| status.success())
}

/// The README's commands up to `pumphouse dev`, which gets a message.
fn steps(readme: &str) -> Vec<String> {
    let commands: Vec<_> = readme.lines().filter_map(|line| line.strip_prefix("    ")).collect();
    let last = commands.iter().position(|line| line.starts_with("pumphouse dev")).unwrap();
    let steps = commands[..=last].iter().filter(|line| !line.starts_with("rustup"));
    steps.map(|line| line.replace("pumphouse dev", "echo @message.json | pumphouse dev")).collect()
}

/// Runs a command in a shell without Cargo's variables.
pub(crate) fn shell(env: &TestEnv, folder: PathBuf, command: &str) -> Output {
    let programs = env.path("bin");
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
    // All tests share the compilers, and their compiled standard libraries.
    shell.env("XDG_CACHE_HOME", root().join("target/test-servers/user-cache"));
    shell.env("NO_COLOR", "1").env("PIP_DISABLE_PIP_VERSION_CHECK", "1");
    run_within(COMMAND_TIMEOUT, &mut shell, "").ok()
}
