//! Follows the README that `pumphouse new` writes, in every language.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;

use pumphouse_e2e::{Output, TIMEOUT, TestEnv, binary, run_within, shared_user_cache};

use crate::support::snapshots::{JAVASCRIPT, PYTHON};

// Python and JavaScript come first. Their builds make interpreter snapshots, which the tests of the
// documentation's pages wait for (see `support/snapshots.rs`).
pumphouse_e2e::tests! {
    a_new_python_project_builds_and_runs: python,
    a_new_javascript_project_builds_and_runs: javascript,
    a_new_rust_project_builds_and_runs,
    a_new_c_project_builds_and_runs: c,
    a_new_go_project_builds_and_runs: go,
    a_new_typescript_project_builds_and_runs: javascript,
}

/// Time for one command on a busy machine: it may download a compiler or compile Python's
/// interpreter.
pub(crate) const COMMAND_TIMEOUT: Duration = Duration::from_secs(600);

const LAMBDA_FUNCTION: &str = r#"
import csv

def main(event, context):
    assert context.get_remaining_time_in_millis() > 0
    failed = [record for record in event["Records"] if record["body"] == "later"]
    return {"batchItemFailures": [{"itemIdentifier": record["messageId"]} for record in failed]}
"#;

fn a_new_rust_project_builds_and_runs() {
    let env = TestEnv::new("");
    build(&env, "rust", "4 passed");
    let checked = shell(&env, env.path("orders"), "pumphouse check");
    assert!(checked.stdout.contains("0 errors, 0 warnings"), "{checked:#?}");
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
    JAVASCRIPT.create(&env.path("orders"), || build(&env, "js", "# pass 3"));
    let rebuild = |source: &str| {
        fs::write(env.path("orders/handler.js"), source).unwrap();
        let commands = "pumphouse build 2>&1 && pumphouse invoke orders.wasm message.json 2>&1";
        shell(&env, env.path("orders"), &format!("{commands} || true")).stdout_without_progress()
    };

    // After a change to the source, the build reuses the interpreter's snapshot, and `invoke`
    // compiles nothing.
    let printed = rebuild("import os from 'os'; export const handler = async () => os.EOL;");
    assert!(printed.starts_with("created orders.wasm"), "{printed}");
    assert!(printed.ends_with("\nack\n") && !printed.contains("compiling"), "{printed}");

    // Notepad and PowerShell may begin a file with a byte order mark.
    let manifest = fs::read_to_string(env.path("orders/package.json")).unwrap();
    fs::write(env.path("orders/package.json"), format!("\u{feff}{manifest}")).unwrap();

    // An import with a computed name makes the build bundle a folder's files, but not the hidden
    // ones.
    fs::create_dir(env.path("orders/stages")).unwrap();
    fs::write(env.path("orders/stages/live.json"), r#""public-value""#).unwrap();
    fs::write(env.path("orders/stages/.local.json"), r#""hidden-password""#).unwrap();
    let printed = rebuild(
        "export const handler = async ({ stage = 'live' }) =>
           console.log((await import(`./stages/${stage}.json`)).default);",
    );
    assert!(printed.contains("public-value"), "{printed}");
    let component = fs::read(env.path("orders/orders.wasm")).unwrap();
    assert!(!String::from_utf8_lossy(&component).contains("hidden-password"));

    // The build must emit the metadata of decorators. NestJS reads it to find the class that
    // validates a message.
    let options = r#"{"experimentalDecorators": true, "emitDecoratorMetadata": true}"#;
    fs::write(env.path("orders/tsconfig.json"), format!(r#"{{"compilerOptions": {options}}}"#))
        .unwrap();
    let consumer = "Reflect.metadata = (key, types) => () => console.log(key, types?.[0]?.name);
        class Order {}
        export class Consumer {
          @Reflect.metadata('pattern')
          consume(order: Order) {}
        }";
    fs::write(env.path("orders/consumer.ts"), consumer).unwrap();
    let printed = rebuild("import './consumer.ts'; export const handler = async () => {};");
    assert!(printed.contains("design:paramtypes Order"), "{printed}");
    for name in ["orders/tsconfig.json", "orders/consumer.ts"] {
        fs::remove_file(env.path(name)).unwrap();
    }

    // If a project registers exactly one Cloud Run function, the build needs no `--entry`.
    for (code, expected) in [
        ("cloudEvent('a', (event) => console.log(event.type));", "messagePublished"),
        ("cloudEvent('a', () => {}); cloudEvent(`b`, () => {});", "registers a, b; choose one"),
        ("http('a', () => {});", "error: \"a\" is an HTTP function"),
    ] {
        let import = "import { cloudEvent, http } from '@google-cloud/functions-framework';";
        let printed = rebuild(&format!("{import} {code}"));
        assert!(printed.contains(expected), "{printed}");
    }

    let printed = rebuild("export { exec as handler } from 'node:child_process';");
    assert!(printed.starts_with("error: node:child_process isn't supported; "), "{printed}");

    fs::create_dir_all(env.path("orders/node_modules/fast")).unwrap();
    for name in ["binding.gyp", "index.js"] {
        fs::write(env.path("orders/node_modules/fast").join(name), "").unwrap();
    }
    let printed = rebuild("export { handler } from 'fast';");
    assert!(printed.starts_with("error: fast is a native addon; "), "{printed}");

    // The library `incomplete` imports a package that isn't installed, so it can't be bundled. The
    // handler imports that library unconditionally, so the build must fail.
    fs::create_dir_all(env.path("orders/node_modules/incomplete")).unwrap();
    fs::write(env.path("orders/node_modules/incomplete/index.js"), "import 'absent';").unwrap();
    let printed = rebuild("import 'incomplete'; export const handler = () => {};");
    assert!(printed.contains("error: Could not resolve \"absent\""), "{printed}");

    // Shared code outside of the project finds the project's packages.
    fs::write(env.path("shared.js"), "import 'fast';\nimport 'absent';").unwrap();
    let printed = rebuild("import '../shared.js'; export const handler = () => {};");
    assert!(printed.contains("fast is a native addon; "), "{printed}");
    let advice = "\"absent\" (../shared.js:2); add its package to package.json";
    assert!(printed.contains(advice), "{printed}");

    // The build patches the package `tarn`. It must fail if the text that the patch looks for
    // appears only in a comment.
    let build_with_tarn = |code: &str| {
        let tarn = env.path("orders/node_modules/tarn");
        fs::create_dir_all(tarn.join("dist")).unwrap();
        fs::write(tarn.join("package.json"), r#"{"version": "99.0.0"}"#).unwrap();
        fs::write(tarn.join("dist/Pool.js"), code).unwrap();
        let source = "import 'tarn/dist/Pool.js'; export const handler = () => {};";
        fs::write(env.path("orders/handler.js"), source).unwrap();
        shell(&env, env.path("orders"), "pumphouse build 2>&1 || true").stdout_without_progress()
    };
    let code = "exports.start = () => setInterval(() => this.check(), this.reapIntervalMillis);";
    let printed = build_with_tarn(&format!("exports.stop = () => {{}}; // {code}"));
    let problem = "tarn 99.0.0 (node_modules/tarn) needs a patch that doesn't fit its dist/Pool.js";
    assert!(printed.contains(problem) && !printed.contains("created orders.wasm"), "{printed}");

    // A newer version that the patch still fits only gets a note.
    let printed = build_with_tarn(code);
    assert!(printed.contains("these versions are untested: tarn 99.0.0"), "{printed}");
    assert!(printed.contains("created orders.wasm"), "{printed}");
}

fn a_new_typescript_project_builds_and_runs() {
    build_with("ts", "npm", "# pass 3");
}

fn a_new_python_project_builds_and_runs() {
    assert!(is_installed("python3"), "python3 is not installed");
    let env = TestEnv::new("");
    PYTHON.create(&env.path("orders"), || build(&env, "python", "Ran 4 tests"));

    let run = |command: &str| shell(&env, env.path("orders"), command).stdout;
    let write = |name: &str, text: &str| fs::write(env.path("orders").join(name), text).unwrap();
    let read = |name: &str| fs::read(env.path("orders").join(name)).unwrap();
    let code = read(".pumphouse/component.wasm");

    write("consumer.py", "import csv\n\nreturn csv\n");
    let error = run("! pumphouse build --entry consumer.main 2>&1");
    assert!(error.contains("consumer.py:3: 'return' outside function"), "{error}");

    // Building another function with other imports must leave the component's WebAssembly code
    // unchanged, so that the host has nothing to compile.
    write("consumer.py", LAMBDA_FUNCTION);
    write("message.json", r#"{"body": "done"} {"body": "later"}"#);
    fs::remove_file(env.path("orders/pumphouse.toml")).unwrap();
    run("pumphouse build --entry consumer.main");
    // The project remembers its last `--entry`, so `dev` runs `consumer.main`. A build with
    // `--output` doesn't change what it remembers.
    run("pumphouse build --entry handler.handle --output other.wasm");
    let tried = run("echo done | pumphouse dev");
    assert!(tried.contains("✓ ack"), "{tried}");
    assert!(read("orders.wasm").starts_with(&code));
    let answers = run("pumphouse invoke orders.wasm message.json || true");
    let outcomes: Vec<_> = answers.lines().filter(|line| !line.starts_with("message ")).collect();
    assert_eq!(outcomes, ["ack", "defer"]);
}

fn component(env: &TestEnv) -> PathBuf {
    env.path("orders/orders.wasm")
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

/// The README's commands up to `pumphouse dev`. That last command is changed to read one message
/// and exit.
fn steps(readme: &str) -> Vec<String> {
    let commands: Vec<_> = readme.lines().filter_map(|line| line.strip_prefix("    ")).collect();
    let last = commands.iter().position(|line| line.starts_with("pumphouse dev")).unwrap();
    let steps = commands[..=last].iter().filter(|line| !line.starts_with("rustup"));
    steps.map(|line| line.replace("pumphouse dev", "echo @message.json | pumphouse dev")).collect()
}

/// Runs a command that must succeed.
pub(crate) fn shell(env: &TestEnv, folder: PathBuf, command: &str) -> Output {
    run_within(COMMAND_TIMEOUT, &mut shell_command(env, folder, command), "").ok()
}

/// A shell with `pumphouse` on its path, and without Cargo's variables.
pub(crate) fn shell_command(env: &TestEnv, folder: PathBuf, command: &str) -> Command {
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
    shell.env("XDG_CACHE_HOME", shared_user_cache());
    shell.env("NO_COLOR", "1").env("PIP_DISABLE_PIP_VERSION_CHECK", "1");
    shell.env("XDG_STATE_HOME", env.path("user-state"));
    shell.env_remove("PUMPHOUSE_URL").env_remove("PUMPHOUSE_TOKEN");
    shell
}
