//! Follows the guide "Bring any component", with toolchains that know nothing about Pumphouse.

use pumphouse_e2e::{TestEnv, digest};

use crate::develop::new_project::COMMAND_TIMEOUT;
use crate::support::terminal::{Terminal, code_blocks, read_page};

pumphouse_e2e::tests! {
    the_guide_works_with_wit_bindgen: rust,
}

/// These install large toolchains, so only `cargo xtask libraries` runs them.
pub(crate) mod nightly {
    use super::*;

    pumphouse_e2e::tests! {
        the_guide_works_with_jco,
        the_guide_works_with_componentize_py,
        middleware_keeps_the_files_and_the_loader_of_our_own_builds,
        a_function_that_reads_an_event_is_refused_behind_middleware,
    }

    fn the_guide_works_with_jco() {
        follow_guide(&Toolchain {
            heading: "JavaScript, with jco",
            full_world: &[("--wit wit", "--wit wit --world-name pumphouse:worlds/full")],
        });
    }

    fn the_guide_works_with_componentize_py() {
        follow_guide(&Toolchain {
            heading: "Python, with componentize-py",
            full_world: &[
                ("--wit-path wit", "--wit-path wit --world pumphouse:worlds/full"),
                ("import types", "import pumphouse_handler_types as types"),
            ],
        });
    }

    /// A JavaScript handler from `pumphouse build` contains its project's files. It also has the
    /// export `loader`, with which the host runs its top-level code at a deployment. Both must
    /// survive when middleware is put around the handler.
    fn middleware_keeps_the_files_and_the_loader_of_our_own_builds() {
        let env = TestEnv::new("");
        let mut terminal = Terminal::new(&env);
        let build = "(cd ../app && pumphouse build --output ../orders/orders.wasm)";
        terminal.run("pumphouse new app --lang js", "…");
        follow(&mut terminal, &section("1. Get the interface"));
        terminal.run(build, "…");
        plug_middleware(&mut terminal);

        let compose = section("Put middleware around one of our builds");
        follow(&mut terminal, &compose);
        terminal.run("pumphouse run", "");
        terminal.run("pumphouse deploy guarded.wasm", "…");
        terminal.run(r#"pumphouse publish orders --body '{"quantity": 2}'"#, "…");
        wait_for_count(&terminal, "handled", 1);

        // The deployment notices this error only if `loader` is still exported.
        terminal.run("echo 'throw new Error(`too early`);' >> ../app/handler.js", "");
        terminal.run(build, "…");
        follow(&mut terminal, &compose);
        terminal.run("pumphouse deploy guarded.wasm", "…\nerror: … too early …\n…");
    }

    /// Such a function would get the original message from the host.
    fn a_function_that_reads_an_event_is_refused_behind_middleware() {
        let env = TestEnv::new("");
        let mut terminal = Terminal::new(&env);
        follow(&mut terminal, &section("1. Get the interface"));
        terminal.run("pumphouse run", "");

        for (folder, file, code, entry) in [
            ("js", "index.js", "export const handler = async () => {};", "index.handler"),
            ("python", "main.py", "def handle(event, context): pass", "main.handle"),
            ("python", "main.py", "def consume(event, context): pass", "consume"),
        ] {
            let write = format!("mkdir -p ../{folder} && echo '{code}' > ../{folder}/{file}");
            let build = format!("pumphouse build --entry {entry} --output ../orders/orders.wasm");
            terminal.run(&format!("{write} && (cd ../{folder} && {build})"), "…");
            plug_middleware(&mut terminal);
            follow(&mut terminal, &section("Put middleware around one of our builds"));
            terminal.run("pumphouse deploy guarded.wasm", "…\nerror: … can't run behind …\n…");
        }
    }

    /// Builds the guide's middleware. `wac plug` hides the loader of our builds, so the host can't
    /// find out whether the function reads an event.
    fn plug_middleware(terminal: &mut Terminal<'_>) {
        let section = section("6. Put middleware around it");
        follow(terminal, section.split("```console").next().unwrap());
        terminal.run("pumphouse invoke guarded.wasm --body '{}'", "error: … `wac compose`, …");
    }
}

struct Toolchain {
    /// Its section of the guide.
    heading: &'static str,
    /// What the guide says to replace in that section, to get the world `full`.
    full_world: &'static [(&'static str, &'static str)],
}

fn the_guide_works_with_wit_bindgen() {
    follow_guide(&Toolchain {
        heading: "Rust, with wit-bindgen",
        full_world: &[(
            "generate!();",
            r#"generate!({ world: "pumphouse:worlds/full", generate_all });"#,
        )],
    });
}

fn follow_guide(toolchain: &Toolchain) {
    let env = TestEnv::new("");
    let mut terminal = Terminal::new(&env);
    let build = section(toolchain.heading);
    follow(&mut terminal, &section("1. Get the interface"));
    follow(&mut terminal, &build);
    follow(&mut terminal, &section("3. Try it"));
    terminal.run("pumphouse invoke orders.wasm --body 'no order'", "failed (error): …");

    follow(&mut terminal, &section("4. Deploy it"));
    wait_for_count(&terminal, "handled", 1);

    // The second version also gets the world with all imports.
    let mut build = build;
    for (old, new) in [("> 100 ", "> 1000 ")].iter().chain(toolchain.full_world) {
        assert!(build.contains(old), "{old}");
        build = build.replace(old, new);
    }
    follow(&mut terminal, &build);
    follow(&mut terminal, &section("5. Replace it by upload"));
    wait_for_count(&terminal, "handled", 2);

    follow(&mut terminal, &section("6. Put middleware around it"));
    follow(&mut terminal, &section("7. Replace it as a file"));
    let (host, guarded) = (terminal.host(), digest(&env.path("orders/guarded.wasm")));
    host.wait_until(COMMAND_TIMEOUT, "the new file", || {
        host.status_of("handlers", "acme/orders")["digest"] == guarded
    });
    terminal.run(r#"pumphouse publish orders --body '{"quantity": 900}'"#, "…");
    terminal.run(
        r#"pumphouse publish orders --body '{"quantity": 2, "note": "ring three times"}'"#,
        "…",
    );
    wait_for_count(&terminal, "handled", 3);
    wait_for_count(&terminal, "rejected", 1);

    follow(&mut terminal, &section("If a component doesn't fit"));
}

/// The text below a heading of the guide, up to the next heading.
fn section(heading: &str) -> String {
    let page = read_page("docs/guides/components.md");
    let (_, rest) = page.split_once(&format!("# {heading}\n")).expect(heading);
    rest.split("\n##").next().unwrap().to_owned()
}

fn follow(terminal: &mut Terminal<'_>, section: &str) {
    for (language, text) in code_blocks(section) {
        // Skip the line that installs `wac`, the tool that composes components. `cargo xtask` has
        // already installed it.
        let lines = text.split_inclusive('\n').filter(|line| !line.starts_with("cargo install"));
        terminal.follow((language, &String::from_iter(lines)));
    }
}

fn wait_for_count(terminal: &Terminal<'_>, counter: &str, count: u64) {
    let host = terminal.host();
    host.wait_until(COMMAND_TIMEOUT, counter, || {
        host.status_of("subscriptions", "orders")[counter] == count
    });
}
