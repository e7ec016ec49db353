//! Tests `pumphouse dev` with a project in C, which builds fastest. `new_project.rs` tries the
//! other languages.

use std::fs::{self, File};
use std::io::Write;
use std::net::TcpListener;
use std::os::unix::fs::{MetadataExt, symlink};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use pumphouse_e2e::{
    Signal, TIMEOUT, TestEnv, get_with_token, run_within, shared_user_cache, sign_in, wait_until,
};
use rustix::process::{Pid, kill_process};

pumphouse_e2e::tests! {
    saving_replaces_the_handler_and_sends_the_last_message_again: c,
    messages_come_from_lines_files_and_http_and_never_reach_a_running_host: c,
    a_write_is_repeated_neither_by_a_retry_nor_by_saving: c,
    the_web_ui_stays_signed_in_after_a_build: c,
    dev_and_invoke_compile_a_component_once: c,
    a_handler_publishes_without_a_grant_and_gets_hints: c,
}

/// The first build may download the compiler, and compile its library.
pub(crate) const BUILD_TIMEOUT: Duration = Duration::from_secs(600);

const HANDLER: &str = r#"
#include <string.h>
#include "pumphouse.h"

ph_outcome handle(const ph_message *message) {
    ph_log(PH_INFO, "version 1 got %d headers", (int)message->header_count);
    if (message->body_len == strlen("later")) return ph_defer();
    if (message->body_len == strlen("secret")) ph_log(PH_WARN, "key %s", ph_secret("key"));
    return ph_ack();
}
"#;

pub(crate) const EFFECTS_HANDLER: &str = r#"
#include <string.h>
#include "pumphouse.h"

ph_outcome handle(const ph_message *message) {
    const char *error;
    if (message->body_len == strlen("sql")) error = ph_query("INSERT INTO notes (note) VALUES ($1)", "a").error;
    else error = ph_publish("next", (ph_outgoing_message){.body = ph_text_of("parcel")});
    if (error != NULL) return ph_reject(PH_NONE, error);
    return message->body_len == strlen("later") ? ph_defer() : ph_ack();
}
"#;

const POSTING_HANDLER: &str = r#"
#include "pumphouse.h"

ph_outcome handle(const ph_message *message) {
    (void)message;
    ph_fetch((ph_request){.method = "POST", .url = "URL"});
    return ph_defer();
}
"#;

const CONFIG: &str = r#"
[tenants.acme.handlers.orders]
component = "{guests}/greeter.wasm"
grants.secrets.key = { env = "ORDERS_KEY" }

[subscriptions.orders]
source.embedded.queue = "orders"
handlers = [{ handler = "acme/orders", when.headers.ignored_by_dev = true }]
paused = true
max_deliveries = 2
retry = { backoff = "10ms", jitter = "none" }
dead_letter.embedded.queue = "dead"
"#;

fn saving_replaces_the_handler_and_sends_the_last_message_again() {
    let env = project();
    save(&env, "handler.c", "not C");
    let mut dev = Dev::start(&env);
    dev.type_line("a");
    dev.expect("#1 not sent: no build has succeeded yet");

    save(&env, "handler.c", HANDLER);
    dev.expect("#2 a\n  │ version 1 got 0 headers\n  ✓ ack");

    // None of these files may start a build. Editors write the first four; Vim creates `4913` to
    // test whether it may write in a folder.
    for name in ["handler.c~", ".handler.c.swp", "#handler.c#", "4913", "orders.wasm", "dev.log"] {
        save(&env, name, "");
    }
    save(&env, "handler.c", &HANDLER.replace("version 1", "version 2"));
    dev.expect("#3 a\n  │ version 2 got");

    save(&env, "handler.c", &HANDLER.replace("ph_ack()", "mistake"));
    dev.expect("the old version keeps running");
    dev.type_line("!");
    dev.expect("#4 a\n  │ version 2 got");

    let output = dev.output();
    assert!(output.contains("undeclared identifier 'mistake'"), "{output}");
    assert!(!output.contains("build failed"), "{output}");
    let builds: Vec<_> = output.lines().filter(|line| line.contains(" changed")).collect();
    assert_eq!(builds, ["handler.c changed, building"; 3], "{output}");

    kill_process(Pid::from_child(&dev.child), Signal::INT).unwrap();
    assert_eq!(dev.wait_for_exit(), 0);
    assert_eq!(fs::read_dir(env.path("tmp")).unwrap().count(), 0);
}

fn messages_come_from_lines_files_and_http_and_never_reach_a_running_host() {
    let env = project();
    let host = env.start();
    let mut dev = Dev::start(&env);

    dev.type_line("secret");
    dev.expect("#1 secret\n  │ version 1 got 0 headers\n  │ WARN key [secret key]\n  ✓ ack");
    dev.type_line("@message.json");
    dev.expect("#2 {\"quantity\": 2}\n  │ version 1 got 1 headers\n");

    let url = dev.url();
    let from_page = ureq::post(&url).header("origin", "https://example.com").send("page");
    assert!(matches!(from_page, Err(ureq::Error::StatusCode(403))), "{from_page:?}");
    let mut response = ureq::post(format!("{url}/?a=1&b=2")).send("later").unwrap();
    assert_eq!(response.body_mut().read_to_string().unwrap(), "#3 defer, retry in 10ms\n");
    dev.expect("#3 delivery 2\n  │ version 1 got 2 headers\n  ✗ reject");

    // `!2` sends message 2 again. Then the input ends, but `dev` must still show that message's
    // outcome before it exits.
    dev.type_line("!2");
    drop(dev.child.stdin.take());
    assert_eq!(dev.wait_for_exit(), 0);
    dev.expect("#4 {\"quantity\": 2}\n  │ version 1 got 1 headers\n  ✓ ack");

    assert_eq!((env.peek("orders").len(), env.peek("dead").len()), (0, 0));
    assert!(!env.path("orders/orders.wasm").exists());
    assert_eq!(host.stop(), 0);
}

fn a_write_is_repeated_neither_by_a_retry_nor_by_saving() {
    let (env, server) = (project(), TcpListener::bind("127.0.0.1:0").unwrap());
    let url = format!("http://{}", server.local_addr().unwrap());
    let grant = format!("grants.http = [{{ host = '{url}', methods = ['POST'], private = true }}]");
    let config = CONFIG.replace("grants.secrets", &format!("{grant}\ngrants.secrets"));
    save(&env, "pumphouse.toml", &env.text(&config));
    let handler = POSTING_HANDLER.replace("URL", &url);
    save(&env, "handler.c", &handler);

    let mut dev = Dev::start(&env);
    dev.type_line("a");
    drop(server.accept().unwrap());
    let count = |text: &str| dev.output().matches(text).count();
    for round in 1..=3 {
        wait_until(TIMEOUT, "the note", || count("isn't repeated; !1 sends it again") == round);
        save(&env, "handler.c", &format!("{handler}// {round}"));
    }
    server.set_nonblocking(true).unwrap();
    assert!(server.accept().is_err() && count("#1 a") == 1 && count("#2") == 0);
}

fn the_web_ui_stays_signed_in_after_a_build() {
    let env = project();
    let mut dev = Dev::start(&env);
    let link = dev.wait_for_link(0);
    let token = sign_in(&link).json()["token"].as_str().unwrap().to_owned();
    let status_url = link.split('#').next().unwrap().to_owned() + "status";
    let status = || get_with_token(&status_url, &token).map(|it| it.json()).unwrap_or_default();
    let first_version = status()["handlers"][0]["digest"].as_str().unwrap().to_owned();

    save(&env, "handler.c", &HANDLER.replace("version 1", "version 2"));
    wait_until(TIMEOUT, "the new version", || {
        status()["handlers"][0]["digest"].as_str().is_some_and(|it| it != first_version)
    });
    dev.type_line("a");
    wait_until(TIMEOUT, "the message", || status()["subscriptions"][0]["handled"] == 1);

    dev.type_line("!ui");
    assert_eq!(sign_in(&dev.wait_for_link(1)).json()["token"], token);
}

fn dev_and_invoke_compile_a_component_once() {
    let env = project();
    let run =
        |arguments: &[&str]| run_within(BUILD_TIMEOUT, &mut command(&env, arguments), "").ok();
    // Lists the inodes of the compiled files. Compiling a component again would write a new file,
    // with another inode.
    let compiled = || -> Vec<u64> {
        let files = fs::read_dir(env.path("user-cache/pumphouse")).unwrap().map(Result::unwrap);
        let files = files.filter(|file| file.file_name().to_string_lossy().ends_with(".cwasm"));
        files.map(|file| file.metadata().unwrap().ino()).collect()
    };

    run(&["dev", "-C", "orders"]);
    let first = compiled();
    assert_eq!(first.len(), 1);

    run(&["build", "-C", "orders"]);
    run(&["invoke", "orders/orders.wasm", "--body", "a"]);
    assert_eq!(compiled(), first);
    run(&["dev", "-C", "orders"]);
    assert_eq!(compiled(), first);
}

fn a_handler_publishes_without_a_grant_and_gets_hints() {
    let env = project();
    save(&env, "handler.c", EFFECTS_HANDLER);
    let mut dev = Dev::start(&env);

    dev.type_line("a");
    dev.expect("#1 a\n  → next parcel\n    hint: a host needs `grants.publish.next`");
    dev.type_line("later");
    dev.expect("#2 later\n  → 1 message dropped");
    dev.type_line("sql");
    dev.expect("hint: to give the handler a database here, add `--database URL`");
}

/// Creates a project in the folder `orders`. The project and the test's host have the same
/// configuration.
pub(crate) fn project() -> TestEnv {
    let mut env = TestEnv::new(CONFIG);
    env.set_var("ORDERS_KEY", "open sesame");
    let _ = run_within(TIMEOUT, &mut env.pumphouse(&["new", "orders", "--lang", "c"]), "").ok();
    save(&env, "handler.c", HANDLER);
    save(&env, "pumphouse.toml", &env.text(CONFIG));

    // All tests share the compiler and its library, but not compiled components.
    for name in ["user-cache", "tmp"] {
        fs::create_dir_all(env.path(name)).unwrap();
    }
    for name in ["pumphouse-tools", "zig"] {
        let shared = shared_user_cache().join(name);
        fs::create_dir_all(&shared).unwrap();
        symlink(shared, env.path("user-cache").join(name)).unwrap();
    }
    env
}

/// Replaces a file of the project in one step.
pub(crate) fn save(env: &TestEnv, name: &str, text: &str) {
    fs::write(env.path("draft"), text).unwrap();
    fs::rename(env.path("draft"), env.path("orders").join(name)).unwrap();
}

fn command(env: &TestEnv, arguments: &[&str]) -> Command {
    let mut command = env.pumphouse(arguments);
    command.env("TMPDIR", env.path("tmp"));
    command
}

/// A running `pumphouse dev`. Shows its output if the test fails.
struct Dev<'a> {
    env: &'a TestEnv,
    child: Child,
}

impl<'a> Dev<'a> {
    fn start(env: &'a TestEnv) -> Self {
        let output = File::create(env.path("output")).unwrap();
        let mut command = command(env, &["dev", "-C", "orders", "--handler", "orders"]);
        command.stdin(Stdio::piped()).stdout(output.try_clone().unwrap()).stderr(output);

        let dev = Self { env, child: command.spawn().unwrap() };
        wait_until(BUILD_TIMEOUT, "the first build", || dev.output().contains("curl -d"));
        dev
    }

    fn output(&self) -> String {
        String::from_utf8_lossy(&fs::read(self.env.path("output")).unwrap()).into_owned()
    }

    fn url(&self) -> String {
        let output = self.output();
        output.split_whitespace().find(|word| word.starts_with("http://")).unwrap().to_owned()
    }

    /// Waits until `dev` has printed the link to the web UI with this index, and returns it.
    fn wait_for_link(&self, index: usize) -> String {
        let find = || {
            let output = self.output();
            output.split(' ').filter(|word| word.contains("#code=")).nth(index).map(str::to_owned)
        };
        wait_until(TIMEOUT, "a link", || find().is_some());
        find().unwrap()
    }

    fn type_line(&mut self, line: &str) {
        writeln!(self.child.stdin.as_mut().unwrap(), "{line}").unwrap();
    }

    fn expect(&self, text: &str) {
        wait_until(TIMEOUT, text, || self.output().contains(text));
    }

    fn wait_for_exit(&mut self) -> i32 {
        wait_until(TIMEOUT, "the end of dev", || self.child.try_wait().unwrap().is_some());
        self.child.try_wait().unwrap().unwrap().code().unwrap()
    }
}

impl Drop for Dev<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let _ = writeln!(std::io::stderr(), "{}", self.output());
        }
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
