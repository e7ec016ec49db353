//! Uploads versions to a single host, and rolls them back.

use std::fs;
use std::io::{Read, Write};
use std::net::{Shutdown, TcpStream};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use pumphouse_e2e::{Host, Output, TIMEOUT, TestEnv, digest, guest, post, publish_to};
use serde_json::{Value, json};

use crate::develop::new_project::shell;

pumphouse_e2e::tests! {
    a_tenant_that_uploads_slowly_or_all_day_is_stopped_alone,
    a_tenant_deploys_and_rolls_back,
    the_history_has_the_commit_of_a_build_but_not_of_a_file: c,
    another_build_of_a_rolled_back_commit_needs_force,
    a_rollback_never_activates_a_canary_that_was_replaced,
    a_restart_begins_the_time_of_a_canary_again,
    a_handler_without_a_version_is_no_problem,
    a_file_with_the_name_of_another_handler_needs_a_choice,
    the_error_for_a_missing_secret_names_the_command_that_sets_it,
    a_bad_upload_is_refused_and_the_old_version_continues,
    of_two_deployments_at_once_the_second_gets_an_error,
}

fn config(limits: &str) -> String {
    format!(
        r#"
[tenants.acme.handlers.orders]
{limits}

[tenants.acme.handlers.watched]
component = "{{guests}}/version_one.wasm"

[tenants.other.handlers.mail]

[subscriptions.orders]
handler = "acme/orders"
source.embedded.queue = "orders"
"#
    )
}

/// A host whose handlers have no versions yet. Commands use a token of `acme`.
struct Setup {
    env: TestEnv,
    host: Host,
    token: String,
}

impl Setup {
    fn new() -> Self {
        let mut env = TestEnv::new(&config(""));
        let host = start(&env);

        let token = create_token(&env, "acme/laptop", "deploy");
        env.set_var("PUMPHOUSE_TOKEN", &token);
        Self { env, host, token }
    }

    fn run(&self, arguments: &[&str]) -> Output {
        self.env.for_handler("orders", arguments)
    }

    fn deploy(&self, file: &Path) -> Output {
        self.run(&["deploy", file.to_str().unwrap()])
    }

    fn history(&self) -> Vec<Value> {
        let history = self.run(&["history", "--json"]).ok().stdout;
        serde_json::from_str::<Value>(&history).unwrap()["entries"].as_array().unwrap().clone()
    }

    fn publish(&self) -> String {
        publish_to(&self.env.admin(), "orders", &json!("any"))
    }

    fn wait_until_handled(&self, id: &str, version: u8) {
        let text = format!("version={version} id={id}");
        self.host.wait_until(TIMEOUT, &text, || {
            self.host.log.lines().iter().any(|line| line.field("text") == text)
        });
    }

    /// Waits until the host's disk has only this component.
    fn wait_for_only_file(&self, component: &Path) {
        let expected = [format!("{}.wasm", digest(component)), "last-run".to_owned()];
        self.host.wait_until(TIMEOUT, "the removal of other files", || {
            let files = fs::read_dir(self.env.path("state/components/acme/orders")).unwrap();
            let mut names: Vec<_> =
                files.map(|it| it.unwrap().file_name().into_string().unwrap()).collect();
            names.sort();
            names == expected
        });
    }

    /// Sends the headers of an upload, but not its body.
    fn announce(&self, digest: &str, size: usize) -> TcpStream {
        let mut stream = TcpStream::connect(("127.0.0.1", self.env.port())).unwrap();
        stream.set_read_timeout(Some(3 * TIMEOUT)).unwrap();
        let head = format!(
            "POST /v1/handlers/acme/orders/versions?digest={digest} HTTP/1.1\r\nhost: test\r\n\
             authorization: Bearer {}\r\ncontent-length: {size}\r\nexpect: 100-continue\r\n\r\n",
            self.token
        );
        stream.write_all(head.as_bytes()).unwrap();
        stream
    }

    /// Sends the headers of an upload, and waits until the host asks for the body.
    fn begin_upload(&self, digest: &str, size: usize) -> TcpStream {
        let mut stream = self.announce(digest, size);
        let mut answer = [0; 25];
        stream.read_exact(&mut answer).unwrap();
        assert_eq!(String::from_utf8_lossy(&answer), "HTTP/1.1 100 Continue\r\n\r\n");
        stream
    }
}

/// Starts a host. Unlike [`TestEnv::start`], it doesn't wait until the handlers have a version.
fn start(env: &TestEnv) -> Host {
    let host = env.spawn();
    host.wait_until(TIMEOUT, "the start", || host.readiness() == 200);
    host
}

fn one() -> PathBuf {
    guest("version_one")
}

fn two() -> PathBuf {
    guest("version_two")
}

fn create_token(env: &TestEnv, name: &str, role: &str) -> String {
    let mut command = env.pumphouse(&["tokens", "create", name, "--role", role]);
    pumphouse_e2e::run(command.env_remove("PUMPHOUSE_TOKEN"), "").ok().stdout.trim().to_owned()
}

#[track_caller]
fn assert_answer(mut stream: TcpStream, status: u16, text: &str) {
    let mut answer = String::new();
    // Ignores errors, because the host may reset the connection after its answer.
    let _ = stream.read_to_string(&mut answer);
    assert!(answer.starts_with(&format!("HTTP/1.1 {status}")) && answer.contains(text), "{answer}");
}

#[track_caller]
fn assert_fails(output: &Output, text: &str) {
    assert!(output.code == 1 && output.stderr.contains(text), "{output:#?}");
}

fn a_tenant_deploys_and_rolls_back() {
    let mut setup = Setup::new();
    let waiting = setup.publish();
    assert!(setup.deploy(&one()).ok().stdout.contains("it runs on 1 host"));
    setup.wait_until_handled(&waiting, 1);
    assert_fails(&setup.run(&["rollback"]), "no earlier version");

    for (arguments, version) in [
        (&["deploy", two().to_str().unwrap()][..], 2),
        (&["rollback"], 1),
        (&["rollback", "2", "--force"], 2),
        (&["rollback", &digest(&one())[..8]], 1),
    ] {
        let _ = setup.run(arguments).ok();
        setup.wait_until_handled(&setup.publish(), version);
    }
    assert_fails(&setup.run(&["rollback"]), "already a rollback");
    assert_fails(&setup.run(&["rollback", "2"]), "add --force");
    assert_fails(&setup.deploy(&two()), "add --force");
    let outdated = json!({ "version": "2", "force": true, "expected_number": 4 });
    let url = format!("{}/v1/handlers/acme/orders/rollback", setup.env.admin());
    assert_eq!(post(&url, &outdated).status, 409);
    assert_fails(&setup.run(&["rollback", "99"]), "no version \"99\"");
    setup.wait_for_only_file(&one());

    let table = setup.run(&["history"]).ok().stdout;
    let newest: Vec<_> = table.lines().nth(1).unwrap().split_whitespace().collect();
    assert_eq!(newest[..3], ["5", &digest(&one())[..12], "-"]);
    assert_eq!(newest[4..], ["acme/laptop", "rollback", "active"]);
    let audit = setup.host.log.with_message("handler version changed");
    assert!(audit.len() == 5 && audit[0].field("caller").ends_with("token acme/laptop"));

    // Changing a limit makes the reload replace the handler. Rollbacks must still work afterwards.
    setup.env.configure(&config("limits.deadline = \"20s\""));
    setup.host.wait_for_line("configuration reloaded");
    for is_repeated in [false, true] {
        let output = setup.run(&["rollback", "2", "--force"]).ok();
        assert!(output.stdout.contains("activated version"), "{output:#?}");
        assert_eq!(output.stderr.contains("already active"), is_repeated, "{output:#?}");
    }
    setup.wait_until_handled(&setup.publish(), 2);

    // If the version's file on the disk is damaged, the host fetches it from its store again.
    assert_eq!(setup.host.stop(), 0);
    let file = format!("state/components/acme/orders/{}.wasm", digest(&two()));
    fs::copy(one(), setup.env.path(&file)).unwrap();
    setup.host = start(&setup.env);
    setup.wait_until_handled(&setup.publish(), 2);
}

fn the_history_has_the_commit_of_a_build_but_not_of_a_file() {
    let Setup { env, host: _host, token } = Setup::new();
    let exports = format!("export PUMPHOUSE_URL={} PUMPHOUSE_TOKEN={token}", env.admin());
    shell(&env, env.path(""), "pumphouse new orders --lang c");
    let run =
        |script: &str| shell(&env, env.path("orders"), &format!("{exports}; {script}")).stdout;
    // Run Git with an empty environment, so that it ignores the user's own Git settings.
    let git = |arguments: &str| run(&format!("env -i PATH=\"$PATH\" git {arguments}"));

    git("init");
    git("add .");
    git("-c user.name=Ana -c user.email=ana@example.com commit -m test");
    let hash = git("rev-parse HEAD");
    run("pumphouse deploy");
    run(&format!("pumphouse deploy '{}'", one().display()));
    run("echo >> handler.c && pumphouse deploy");

    let table = run("pumphouse history");
    let column = Vec::from_iter(table.lines().map(|line| line.split_whitespace().nth(2).unwrap()));
    let short = &hash[..7];
    assert_eq!(column, ["COMMIT", &format!("{short}-dirty"), "-", short]);
}

fn another_build_of_a_rolled_back_commit_needs_force() {
    let setup = Setup::new();
    let _ = setup.deploy(&one()).ok();
    let commit = "a".repeat(40);
    let component = fs::read(two()).unwrap();
    let mut upload =
        setup.begin_upload(&format!("{}&commit={commit}", digest(&two())), component.len());
    upload.write_all(&component).unwrap();
    assert_answer(upload, 200, &commit);
    let _ = setup.run(&["rollback"]).ok();

    let rebuilt = format!("{}&commit={commit}", "b".repeat(64));
    assert_answer(setup.announce(&rebuilt, 100), 409, "Git commit aaaaaaa was rolled back");
    setup.begin_upload(&format!("{rebuilt}&force=true"), 100);
}

fn a_rollback_never_activates_a_canary_that_was_replaced() {
    let setup = Setup::new();
    let _ = setup.deploy(&one()).ok();
    let file = two();
    let arguments =
        ["deploy", file.to_str().unwrap(), "--canary=10%", "--min-time=1s", "--timeout=1ms"];
    assert_fails(&setup.run(&arguments), "canary continues");
    let _ = setup.deploy(&one()).ok();

    assert_fails(&setup.run(&["rollback"]), "no earlier version");
    let table = setup.run(&["history"]).ok().stdout;
    assert!(table.lines().nth(2).unwrap().ends_with("not promoted"), "{table}");
}

/// A restart loses the count of the canary's failures. So the canary must run for its whole
/// `--min-time` again before it is promoted.
fn a_restart_begins_the_time_of_a_canary_again() {
    let mut setup = Setup::new();
    let _ = setup.deploy(&one()).ok();
    let file = two();
    let mut arguments = vec!["deploy", file.to_str().unwrap()];
    arguments.extend("--canary 100% --min-time 4s --min-messages 1 --timeout 1ms".split(' '));
    assert_fails(&setup.run(&arguments), "canary continues");

    assert_eq!(setup.host.stop(), 0);
    let stopped = Instant::now();
    setup.host = start(&setup.env);
    setup.host.sample_until(TIMEOUT, "the promotion", || {
        setup.publish();
        setup.history().len() == 3
    });
    assert!(stopped.elapsed() >= Duration::from_secs(4));
}

fn a_handler_without_a_version_is_no_problem() {
    let Setup { env, host, .. } = Setup::new();
    let status = |arguments: &[&str]| pumphouse_e2e::run(&mut env.pumphouse(arguments), "");

    host.wait_until(TIMEOUT, "readiness", || status(&["status", "--ready"]).code == 0);
    assert!(status(&["status"]).ok().stdout.contains("acme/orders has no version yet"));
    host.wait_for_metric("pumphouse_subscription_healthy", &[], 1);
    host.wait_for_metric("pumphouse_handler_update_rejected", &[], 0);
}

fn a_file_with_the_name_of_another_handler_needs_a_choice() {
    let setup = Setup::new();
    let folder = setup.env.path("orders");
    fs::create_dir(&folder).unwrap();
    fs::copy(one(), folder.join("watched.wasm")).unwrap();
    let deploy = |options: &[&str]| {
        let mut command =
            setup.env.pumphouse(&["deploy", "watched.wasm", "--url", &setup.env.admin()]);
        pumphouse_e2e::run(command.args(options).current_dir(&folder), "")
    };

    let refused = deploy(&[]);
    assert!(refused.stderr.contains("named after the handler acme/watched"), "{refused:#?}");
    assert!(setup.history().is_empty());
    let _ = deploy(&["--handler", "orders"]).ok();
}

fn the_error_for_a_missing_secret_names_the_command_that_sets_it() {
    let setup = Setup::new();
    let _ = setup.deploy(&guest("secrets")).ok();
    setup.publish();

    setup.host.wait_until(TIMEOUT, "the advice", || {
        setup.run(&["logs"]).ok().stdout.contains("run `pumphouse secrets set token`")
    });
}

fn a_bad_upload_is_refused_and_the_old_version_continues() {
    let mut setup = Setup::new();
    let _ = setup.deploy(&one()).ok();
    let (component, digest) = (fs::read(two()).unwrap(), digest(&two()));
    let half = &component[..component.len() / 2];

    let file = setup.env.path("bad.wasm");
    for bad in [b"garbage", half, b""] {
        fs::write(&file, bad).unwrap();
        assert_fails(&setup.deploy(&file), "the version was refused");
    }

    assert_answer(setup.announce(&digest, 1 << 30), 413, "too large");
    assert_answer(setup.announce("../../host.lock", 1), 400, "digest");
    for commit in ["main".to_owned(), "%1b".repeat(40), "a".repeat(41)] {
        assert_answer(setup.announce(&format!("{digest}&commit={commit}"), 1), 400, "Git commit");
    }

    let mut shortened = setup.begin_upload(&digest, half.len());
    shortened.write_all(half).unwrap();
    assert_answer(shortened, 400, "incomplete or damaged");

    let mut cut_off = setup.begin_upload(&digest, component.len());
    cut_off.write_all(half).unwrap();
    cut_off.shutdown(Shutdown::Both).unwrap();

    let deploy = ["deploy", file.to_str().unwrap()];
    assert_fails(&setup.env.for_handler("watched", &deploy), "takes no uploads");

    setup.env.set_var("PUMPHOUSE_TOKEN", &create_token(&setup.env, "acme/viewer", "read"));
    assert_fails(&setup.deploy(&two()), "needs the role deploy");
    assert_fails(&setup.run(&["rollback", "1"]), "needs the role deploy");

    setup.wait_for_only_file(&one());
    setup.wait_until_handled(&setup.publish(), 1);
    assert_eq!(setup.history().len(), 1);
    assert_eq!(setup.host.status_of("handlers", "acme/orders")["problem"], Value::Null);
}

fn of_two_deployments_at_once_the_second_gets_an_error() {
    let setup = Setup::new();
    let uploads = [one(), two()].map(|file| {
        let component = fs::read(&file).unwrap();
        (setup.begin_upload(&digest(&file), component.len()), component)
    });

    let answers = uploads.map(|(mut stream, component)| {
        stream.write_all(&component).unwrap();
        stream
    });
    let mut answers = answers.map(|stream| std::io::read_to_string(stream).unwrap());

    answers.sort();
    assert!(answers[0].starts_with("HTTP/1.1 200"), "{answers:?}");
    assert!(answers[1].starts_with("HTTP/1.1 409") && answers[1].contains("finished first"));
    let history = setup.history();
    assert!(history.len() == 1 && answers[0].contains(history[0]["digest"].as_str().unwrap()));
}

fn a_tenant_that_uploads_slowly_or_all_day_is_stopped_alone() {
    let mut setup = Setup::new();
    let _ = setup.deploy(&one()).ok();
    let digest = digest(&two());

    let silent = [(); 4].map(|()| setup.begin_upload(&digest, 1000));
    assert_answer(setup.announce(&digest, 1000), 429, "4 deployments in progress");
    for stream in silent {
        assert_answer(stream, 408, "too slow");
    }

    setup.host.wait_until(TIMEOUT, "the limit for a minute", || {
        let answer = std::io::read_to_string(setup.announce(&digest, 0)).unwrap();
        answer.starts_with("HTTP/1.1 429") && answer.contains("in the last minute")
    });
    let _ = setup.run(&["rollback", "1"]).ok();

    setup.env.set_var("PUMPHOUSE_TOKEN", &create_token(&setup.env, "other/ci", "deploy"));
    let _ = setup.env.for_handler("mail", &["deploy", one().to_str().unwrap()]).ok();
}
