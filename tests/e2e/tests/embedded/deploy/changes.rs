//! Checks that a handler's code and its settings change together. Each message gets only one
//! delivery, so a single call with the wrong settings leaves a dead letter, which fails the test.

use std::fs;
use std::net::TcpListener;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use pumphouse_e2e::{Host, Output, TIMEOUT, TestEnv, digest, guest, publish_to};
use serde_json::json;

pumphouse_e2e::tests! {
    a_rollback_restores_the_settings_of_its_version,
    a_setting_that_keeps_the_handler_from_starting_is_refused,
    a_rollback_works_in_an_outage_and_names_what_has_gone,
    a_file_and_its_configuration_become_active_together,
    a_handler_that_cannot_start_costs_no_delivery,
}

const HANDLER: &str = "acme/orders";

fn config(handler: &str) -> String {
    format!(
        r#"
[tenants.acme.handlers.orders]
{handler}

[subscriptions.orders]
handler = "acme/orders"
source.embedded.queue = "orders"
max_deliveries = 1
dead_letter.embedded.queue = "dead"
"#
    )
}

/// A host, and two versions of its handler: `OLD.wasm` fails unless the setting `OLD` exists, and
/// `NEW.wasm` fails unless `NEW` exists.
struct Setup {
    env: TestEnv,
    host: Host,
}

impl Setup {
    fn new(handler: &str) -> Self {
        let env = TestEnv::new(&config(handler));
        let old = fs::read(guest("settings")).unwrap();
        let position = old.windows(9).position(|bytes| bytes == b"needs:OLD").unwrap();
        let mut new = old.clone();
        new[position..][..9].copy_from_slice(b"needs:NEW");
        for (name, component) in [("OLD.wasm", &old), ("NEW.wasm", &new), ("orders.wasm", &old)] {
            fs::write(env.path(name), component).unwrap();
        }

        // Start with an empty compile cache, so that a new version takes time to compile, as it
        // does for users.
        env.use_separate_compile_cache();
        let host = env.spawn();
        host.wait_until(3 * TIMEOUT, "the start", || host.readiness() == 200);
        Self { env, host }
    }

    fn run(&self, command: &str) -> Output {
        self.env.for_handler(HANDLER, &Vec::from_iter(command.split(' ')))
    }

    #[track_caller]
    fn run_all(&self, commands: &[&str]) {
        for command in commands {
            let _ = self.run(command).ok();
        }
    }

    fn deploy(&self, name: &str) {
        let file = self.env.path(&format!("{name}.wasm"));
        let _ = self.env.for_handler(HANDLER, &["deploy", file.to_str().unwrap()]).ok();
    }

    fn wait_for_version(&self, name: &str) {
        let wanted = digest(&self.env.path(&format!("{name}.wasm")));
        self.host.wait_until(3 * TIMEOUT, name, || {
            self.host.status_of("handlers", HANDLER)["digest"] == wanted
        });
    }

    fn wait_for_condition(&self, condition: &str) {
        self.host.wait_until(3 * TIMEOUT, condition, || {
            self.host.status_of("subscriptions", "orders")["condition"] == condition
        });
    }

    fn publish(&self) -> String {
        publish_to(&self.env.admin(), "orders", &json!("any"))
    }

    /// Publishes during `change`, and checks that every message is handled.
    #[track_caller]
    fn with_traffic(&self, change: impl FnOnce()) {
        /// Stops the publishing thread, even if `change` panics.
        struct StopOnDrop<'a>(&'a AtomicBool);
        impl Drop for StopOnDrop<'_> {
            fn drop(&mut self) {
                self.0.store(true, Ordering::Relaxed);
            }
        }

        let (admin, has_stopped) = (self.env.admin(), AtomicBool::new(false));
        thread::scope(|scope| {
            let _stop = StopOnDrop(&has_stopped);
            scope.spawn(|| {
                while !has_stopped.load(Ordering::Relaxed) {
                    let _ = publish_to(&admin, "orders", &json!("any"));
                    thread::sleep(Duration::from_millis(20));
                }
            });
            change();
        });

        self.publish();
        self.assert_all_handled();
    }

    #[track_caller]
    fn assert_all_handled(&self) {
        self.host.wait_until(3 * TIMEOUT, "an empty queue", || self.env.peek("orders").is_empty());
        assert_eq!(self.env.peek("dead").len(), 0, "{}", self.host.log.text());
    }
}

/// Starts a server that accepts connections until it is dropped. Returns the server, its address,
/// and the configuration line that grants access to it.
fn start_server() -> (TcpListener, String, String) {
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = server.local_addr().unwrap().to_string();
    let grant = format!("grants.tcp = [{{ host = '{address}', private = true }}]");
    (server, address, grant)
}

fn a_rollback_restores_the_settings_of_its_version() {
    let setup = Setup::new("");
    setup.run_all(&["settings set OLD 1"]);
    setup.deploy("OLD");

    setup.with_traffic(|| {
        setup.run_all(&["settings set NEW 2"]);
        setup.deploy("NEW");
        setup.run_all(&["settings unset OLD", "settings set LATER 3"]);

        let printed = setup.run("rollback").ok().stdout;
        for line in ["setting OLD is back to \"1\"", "setting LATER is unset"] {
            assert!(printed.contains(line), "{printed}");
        }
        setup.wait_for_version("OLD");
    });

    let table = setup.run("history").ok().stdout;
    let ends = [
        "rollback active; restored LATER, OLD",
        "setting set LATER",
        "setting unset OLD",
        "deploy rolled back",
        "setting set NEW",
        "deploy",
        "setting set OLD",
    ];
    let rows =
        table.lines().skip(1).map(|row| Vec::from_iter(row.split_whitespace().skip(5)).join(" "));
    assert_eq!(Vec::from_iter(rows), ends, "{table}");
}

fn a_setting_that_keeps_the_handler_from_starting_is_refused() {
    for handler in ["", "component = 'orders.wasm'\ngrants.settings.OTHER = ''"] {
        let setup = Setup::new(handler);
        setup.run_all(&["settings set OLD 1", "settings set CHECK_AT_START yes"]);
        if handler.is_empty() {
            setup.deploy("OLD");
        }

        setup.with_traffic(|| {
            let output = setup.run("settings unset OLD");
            assert!(output.code == 1 && output.stderr.contains("OLD is missing"), "{output:#?}");
        });
        assert!(setup.run("settings list").ok().stdout.contains("OLD"));

        // With `--force`, the change is accepted. The status must show that the handler can't
        // start, although no message arrives.
        setup.run_all(&["settings unset OLD --force"]);
        setup.wait_for_condition("waiting");

        // The handler is already broken, so the host accepts a change that doesn't repair it yet. A
        // repair may need several steps.
        setup.run_all(&["settings set FIRST step", "settings set OLD 2"]);
        setup.wait_for_condition("running");
    }
}

fn a_rollback_works_in_an_outage_and_names_what_has_gone() {
    let (server, address, grant) = start_server();
    let setup = Setup::new(&format!("{grant}\ngrants.settings.SPARE = ''"));
    setup.run_all(&[
        "settings set OLD 1",
        "settings set NEW 2",
        &format!("settings set SERVER {address}"),
    ]);
    setup.deploy("OLD");
    setup.deploy("NEW");

    setup.env.configure(&config(&format!("{grant}\nlimits.deadline = '20s'")));
    setup.host.wait_for_line("configuration reloaded");
    setup.wait_for_version("NEW");
    drop(server);

    let warnings = setup.run("rollback").ok().stderr;
    for warning in ["can't log in", "`settings.SPARE` was removed", "limits.deadline was lowered"] {
        assert!(warnings.contains(warning), "{warnings}");
    }
    setup.wait_for_version("OLD");
    setup.wait_for_condition("waiting");
}

fn a_file_and_its_configuration_become_active_together() {
    let handler = |name: &str| format!("component = 'orders.wasm'\ngrants.settings.{name} = '1'");
    let setup = Setup::new(&handler("OLD"));

    // Replace the file first, and the configuration a little later. The new code must not run with
    // the old settings. The later rounds are the hard ones: their code is already compiled, so it
    // could be ready before the configuration changes.
    for name in ["NEW", "OLD", "NEW", "OLD"] {
        setup.with_traffic(|| {
            setup.env.deploy("orders.wasm", &setup.env.path(&format!("{name}.wasm")));
            thread::sleep(Duration::from_millis(700));
            setup.env.configure(&config(&handler(name)));
            setup.wait_for_version(name);
        });
    }

    // The host refuses the broken file. It must not run the old code with the new settings instead,
    // so messages wait until the file is repaired.
    fs::write(setup.env.path("orders.wasm"), "broken").unwrap();
    setup.env.configure(&config(&handler("NEW")));
    setup.host.wait_until(TIMEOUT, "the problem", || {
        setup.host.status_of("subscriptions", "orders")["problem"]
            .to_string()
            .contains("orders.wasm")
    });
    setup.publish();
    setup.env.deploy("orders.wasm", &setup.env.path("NEW.wasm"));
    setup.assert_all_handled();
}

fn a_handler_that_cannot_start_costs_no_delivery() {
    let (server, address, grant) = start_server();
    let setup = Setup::new(&grant);
    setup.run_all(&["settings set OLD 1", &format!("settings set SERVER {address}")]);
    setup.deploy("OLD");
    let publish_until_it_waits = |problem: &str| {
        (0..16).for_each(|_| drop(setup.publish()));
        setup.host.wait_until(TIMEOUT, problem, || {
            setup.host.status_of("handlers", HANDLER)["problem"].to_string().contains(problem)
        });
        assert_eq!(setup.host.status_of("subscriptions", "orders")["healthy"], false);
    };

    drop(server);
    publish_until_it_waits("new instances don't start: can't log in");
    let _server = TcpListener::bind(&address).unwrap();
    setup.assert_all_handled();

    // This time a missing setting keeps the handler from starting. The waiting messages are handled
    // once the setting is back.
    setup.run_all(&["settings set CHECK_AT_START yes", "settings unset OLD --force"]);
    publish_until_it_waits("OLD is missing");
    setup.run_all(&["settings set OLD 2"]);
    setup.assert_all_handled();

    // Now instances start, but the call fails. That counts against the message, which becomes a
    // dead letter.
    setup.run_all(&["settings unset CHECK_AT_START", "settings unset OLD"]);
    setup.publish();
    setup.host.wait_until(TIMEOUT, "the dead letter", || setup.env.peek("dead").len() == 1);
}
