//! Runs the terminal session in `docs/guides/deploying.md`, over TLS.

use std::fs;
use std::thread::{scope, sleep};
use std::time::Duration;

use pumphouse_e2e::{TestEnv, publish_to, root};
use serde_json::json;

use crate::new_project::shell;
use crate::session::{Ids, matches};
use crate::tls::write_certificate;

pumphouse_e2e::tests! {
    a_tenant_deploys_and_sees_a_bad_canary_rolled_back,
}

fn a_tenant_deploys_and_sees_a_bad_canary_rolled_back() {
    let page = fs::read_to_string(root().join("docs/guides/deploying.md")).unwrap();
    let story = page.split_once("\n## Tokens").unwrap().0;
    let mut blocks = story.split("```").skip(1).step_by(2).map(|it| it.split_once('\n').unwrap());

    let config = blocks.next().unwrap().1.replace("[host]\nadmin.listen = \"0.0.0.0:9180\"", "");
    let env = TestEnv::with_host("", &config);
    write_certificate(&env);
    fs::write(env.path("secrets.key"), "k".repeat(64)).unwrap();
    let host = env.spawn();
    host.wait_for_line("admin listener started");

    let mut terminal = Terminal::new(&env);
    for (language, block) in blocks {
        match language {
            "python" => add_line(&env, block),
            _ => format!("\n{block}").split("\n$ ").skip(1).for_each(|step| terminal.run(step)),
        }
    }

    let status = host.status_of("subscriptions", "orders");
    assert_eq!([&status["failed"], &status["rejected"]], [0, 0]);
    assert_eq!(host.stop(), 0);
}

fn add_line(env: &TestEnv, line: &str) {
    let file = env.path("orders/handler.py");
    let source = fs::read_to_string(&file).unwrap();
    let mut lines = Vec::from_iter(source.split_inclusive('\n'));
    let function = lines.iter().position(|line| line.starts_with("def handle")).unwrap();

    lines.insert(function + 2, line);
    fs::write(file, lines.concat()).unwrap();
}

struct Terminal<'a> {
    env: &'a TestEnv,
    /// The `cd` and `export` commands so far. Each command runs in a new shell.
    prelude: String,
    token: String,
    ids: Ids,
}

impl<'a> Terminal<'a> {
    fn new(env: &'a TestEnv) -> Self {
        let prelude = "exec 2>&1\n".to_owned();
        Self { env, prelude, token: String::new(), ids: Ids::new() }
    }

    /// Runs the first line, and compares its output with the others.
    fn run(&mut self, step: &str) {
        let (command, expected) = step.split_once('\n').unwrap_or((step, ""));
        let address = format!("localhost:{}", self.env.port());
        let command =
            command.replace("pumphouse.example.com:9180", &address).replace("ph_…", &self.token);
        if command.starts_with("cd ") || command.starts_with("export ") {
            self.prelude = format!("{}{command}\n", self.prelude);
            return;
        }

        let output = self.output_of(&command);
        if command.starts_with("pumphouse tokens create") {
            output.trim().clone_into(&mut self.token);
            assert_eq!(self.token.len(), expected.trim().len(), "{output}");
            return;
        }

        let [expected, actual] =
            [expected, &output].map(|it| Vec::from_iter(it.trim_end().lines()));
        assert!(matches(&expected, &actual, &mut self.ids), "{step}\n{output}");
    }

    fn output_of(&self, command: &str) -> String {
        let Self { env, prelude, .. } = self;
        // Only the host is trusted, unless the command may download a compiler.
        let trust = match command.contains("pumphouse dev") {
            true => String::new(),
            false => format!("export SSL_CERT_FILE={}\n", env.path("cert.pem").display()),
        };
        let run =
            |command: &str| shell(env, env.path(""), &format!("{trust}{prelude}{command}")).stdout;
        if !command.contains("--canary") {
            return run(command);
        }

        // A canary needs traffic, and this one must fail.
        scope(|scope| {
            let deploying = scope.spawn(|| run(&format!("! {command}")));
            while !deploying.is_finished() {
                let _ = publish_to(&env.admin(), "orders", &json!({ "quantity": 2 }));
                sleep(Duration::from_millis(20));
            }
            deploying.join().unwrap()
        })
    }
}
