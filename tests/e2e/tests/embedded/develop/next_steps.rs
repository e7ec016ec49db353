//! Follows the commands that other commands suggest.

use std::fs;

use pumphouse_e2e::{Output, TIMEOUT, TestEnv};

use crate::develop::new_project::shell;

pumphouse_e2e::tests! {
    suggested_commands_lead_from_new_to_a_rollback_and_a_redrive: c,
}

const BUG: &str = r#"
#include "pumphouse.h"
ph_outcome handle(const ph_message *message) { (void)message; return ph_reject(PH_NONE, "a bug"); }
"#;

fn suggested_commands_lead_from_new_to_a_rollback_and_a_redrive() {
    let env = TestEnv::new("");
    let follow = |output: &Output, command: &str| {
        let start = format!("pumphouse {command}");
        let lines = output.stdout.lines().chain(output.stderr.lines());
        let line = lines
            .filter_map(|line| line.strip_prefix("  ").or_else(|| line.split('`').nth(1)))
            .find(|line| line.starts_with(&start));
        shell(&env, env.path("orders"), line.unwrap_or_else(|| panic!("{command}: {output:#?}")))
    };

    let created = shell(&env, env.path(""), "pumphouse new orders --lang c");
    // Replace the template's first paragraph with the test's `[host]` table, which has a separate
    // port and state folder. The rest stays as `pumphouse new` wrote it.
    let config = env.path("orders/pumphouse.toml");
    let text = fs::read_to_string(&config).unwrap();
    fs::write(config, env.text(text.split_once("\n\n").unwrap().1)).unwrap();
    follow(&created, "dev");
    let host = env.spawn_command(&env.pumphouse(&["run", "-C", "orders"]));
    host.wait_until(TIMEOUT, "the start", || host.readiness() == 200);

    let first = follow(&created, "deploy");
    assert!(first.stderr.contains(&env.admin()) && !first.stderr.contains("rollback"), "{first:?}");
    fs::write(env.path("orders/handler.c"), BUG).unwrap();
    let second = follow(&created, "deploy");
    assert!(!second.stderr.contains("Next:"), "{second:?}");
    follow(&first, "publish");
    host.wait_until(TIMEOUT, "a dead letter", || env.dead_letters(&[]).stdout.contains("a bug"));

    let rolled_back = follow(&second, "rollback");
    let groups = follow(&rolled_back, "dead-letters");
    assert!(follow(&groups, "dead-letters show").stdout.contains("quantity"));
    follow(&groups, "dead-letters redrive");
    assert!(env.peek("orders-dead-letter").is_empty());
    assert_eq!(host.stop(), 0);
}
