//! Generates components that are too large or too broken to be committed.

use std::fmt::Write as _;

use anyhow::{Context, Result};
use pumphouse_sandbox::FILES_SECTION;
use tar::{EntryType, Header};

use crate::binary;
use crate::row::Component;
use crate::rows::{from_wat, read_wat, wrap_in_handler};

const IMPORTS: usize = 5_000;
const TRUNCATIONS: usize = 16;
const DAMAGES: u64 = 32;
const NESTED: usize = 5_000;
const CUSTOM_SECTIONS: usize = 64;
const NAMES: usize = 2_048;
const FUNCTIONS: usize = 20_000;
const SEGMENTS: usize = 20_000;
const BLOCKS: usize = 5_000;

/// The honest handler that most of the generated components contain.
pub(crate) fn honest() -> Result<Vec<u8>> {
    Ok(wat::parse_str(wrap_in_handler(&read_wat("handlers/ack")?)?)?)
}

/// The honest handler with `salt` in a custom section, so that no cache has it, and it must be
/// compiled.
pub(crate) fn salted(salt: u64) -> Result<Vec<u8>> {
    Ok([honest()?, binary::custom("salt", &salt.to_le_bytes())].concat())
}

pub(crate) fn imports() -> Result<Vec<Component>> {
    let mut fields = String::new();
    for n in 0..IMPORTS {
        write!(fields, r#"(import "part{n}" (func))"#)?;
    }
    from_wat(&wrap_in_handler(&(fields + &read_wat("handlers/ack")?))?)
}

pub(crate) fn instances() -> Result<Vec<Component>> {
    let fields =
        "(core module $empty)".to_owned() + &"(core instance (instantiate $empty))".repeat(100);
    from_wat(&wrap_in_handler(&(fields + &read_wat("handlers/ack")?))?)
}

/// The honest handler, whose bundled file is a symbolic or a hard link to a file of the host.
pub(crate) fn bundled_links() -> Result<Vec<Component>> {
    let with_link = |kind| {
        let mut header = Header::new_gnu();
        header.set_entry_type(kind);
        header.set_size(0);
        let mut archive = tar::Builder::new(Vec::new());
        archive.append_link(&mut header, "passwd", "/etc/passwd")?;
        let files = binary::custom(FILES_SECTION, &archive.into_inner()?);
        Ok(Component::Generated([honest()?, files].concat()))
    };
    [EntryType::Symlink, EntryType::Link].into_iter().map(with_link).collect()
}

pub(crate) fn truncated() -> Result<Vec<Component>> {
    let original = honest()?;
    let prefixes = (0..TRUNCATIONS)
        .map(|n| original.get(..original.len() * n / TRUNCATIONS).unwrap_or_default().to_vec());
    Ok(prefixes.map(Component::Generated).collect())
}

/// Copies of the honest handler, each with one byte changed at a pseudo-random position.
pub(crate) fn damaged() -> Result<Vec<Component>> {
    let original = honest()?;
    let damaged = (1..=DAMAGES).map(|seed| {
        let mut bytes = original.clone();
        let random = seed.wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let at = usize::try_from(random >> 20).unwrap_or(0).checked_rem(bytes.len()).unwrap_or(0);
        if let Some(byte) = bytes.get_mut(at) {
            *byte ^= u8::try_from(random & 0xff).unwrap_or(0) | 1;
        }
        Component::Generated(bytes)
    });
    Ok(damaged.collect())
}

pub(crate) fn nested() -> Result<Vec<Component>> {
    Ok(vec![Component::Generated(binary::nested(NESTED))])
}

/// Large sections of zeros around a working handler. They would compress to almost nothing, like a
/// zip bomb.
pub(crate) fn custom_sections() -> Result<Vec<Component>> {
    let mut bytes = honest()?;
    let zeros = vec![0; 1 << 20];
    for n in 0..CUSTOM_SECTIONS {
        bytes.extend(binary::custom(&format!("padding-{n}"), &zeros));
    }
    Ok(vec![Component::Generated(bytes)])
}

pub(crate) fn names() -> Result<Vec<Component>> {
    let padding = "n".repeat(NAMES);
    extend_module(|fields| {
        (0..NAMES).try_for_each(|n| write!(fields, "(func ${padding}{n})").map_err(Into::into))
    })
}

pub(crate) fn functions() -> Result<Vec<Component>> {
    extend_module(|fields| {
        (0..FUNCTIONS).try_for_each(|_| fields.write_str("(func)").map_err(Into::into))
    })
}

pub(crate) fn segments() -> Result<Vec<Component>> {
    extend_module(|fields| {
        (0..SEGMENTS)
            .try_for_each(|_| fields.write_str("(data (i32.const 0) \"\")").map_err(Into::into))
    })
}

/// One function with many calls and branches. One value is used throughout, which makes register
/// allocation hard.
pub(crate) fn blocks() -> Result<Vec<Component>> {
    extend_module(|fields| {
        fields.write_str("(func $leaf (param i64) (result i64) (local.get 0))")?;
        fields.write_str("(func (param i64) (result i64)")?;
        for n in 0..BLOCKS {
            write!(
                fields,
                "(local.set 0 (i64.add (call $leaf (i64.const {n})) (local.get 0))) \
                 (block (br_if 0 (i64.eqz (local.get 0))) (local.set 0 (i64.mul (local.get 0) (i64.const 3))))"
            )?;
        }
        fields.write_str("(local.get 0))")?;
        Ok(())
    })
}

/// Handlers that do their work on the way back up from a deep recursion. Wasmtime checks the time
/// only on entering a function or a loop, so it wouldn't stop them without the host's added checks.
/// Each traps if the host lets it finish, which fails the test.
pub(crate) fn work_after_recursion() -> Result<Vec<Component>> {
    let (call, work) = ("(call $down (i32.sub (local.get 0) (i32.const 1)))", slow_work());
    let function = |end: &str, body: &str| {
        format!(
            "(tag $up) (func $down (param i32) (if (i32.eqz (local.get 0)) (then {end})) {body})"
        )
    };
    let returns = function("(return)", &format!("{call} {work}"));
    let catch = format!("(block $caught (try_table (catch $up $caught) {call}))");
    let throws = function("(throw $up)", &format!("{catch} {work} (throw $up)"));

    let run = "(call $down (i32.const 5000)) unreachable";
    // The variant that throws recurses less deeply. Otherwise, it would be stopped even without the
    // host's added checks, and would prove nothing.
    let shallow = "(call $down (i32.const 1000)) unreachable";
    let at_start = format!("{returns} (func $start {run}) (start $start)");
    [(returns, run), (throws, shallow), (at_start, "")]
        .iter()
        .map(|(fields, code)| handler_with("", fields, code))
        .collect()
}

/// Slow instructions. Each calls into Wasmtime, which doesn't check the time limit on such a call.
fn slow_work() -> String {
    "(drop (memory.grow (i32.const 0)))".repeat(2_000)
}

/// A handler that logs 64 KiB thousands of times, without a loop in which the time would be
/// checked. It traps if the host lets it finish, which fails the test.
pub(crate) fn host_calls_without_loop() -> Result<Vec<Component>> {
    let call =
        "(call $log (i32.const 0) (i32.const 0) (i32.const 0) (i32.const 0) (i32.const 65536))";
    let calls = call.repeat(5_000);
    let parts = format!(
        r#"(import "wasi:logging/logging" (instance $logging
            (type $level' (enum "trace" "debug" "info" "warn" "error" "critical"))
            (export "level" (type $level (eq $level')))
            (export "log" (func (param "level" $level) (param "context" string) (param "message" string)))))
        (core module $text (memory (export "memory") 1))
        (core instance $text (instantiate $text))
        (alias core export $text "memory" (core memory $text))
        (core func $log (canon lower (func $logging "log") (memory $text)))
        (core module $part
            (import "" "log" (func $log (param i32 i32 i32 i32 i32)))
            (func $start {calls} unreachable)
            (start $start))
        (core instance (instantiate $part (with "" (instance (export "log" (func $log))))))"#
    );
    Ok(vec![handler_with(&parts, "", "")?])
}

pub(crate) fn passive_elements() -> Result<Vec<Component>> {
    let module = format!("(core module $part (func) (elem func {}))", "0 ".repeat(100_000));
    let parts = module + &"(core instance (instantiate $part))".repeat(60);
    Ok(vec![handler_with(&parts, "", "")?])
}

pub(crate) fn tables() -> Result<Vec<Component>> {
    let instances = "(core instance (instantiate $part))".repeat(15);
    let parts = format!("(core module $part (table 100000 funcref)) {instances}");
    Ok(vec![handler_with(&parts, "", "")?])
}

pub(crate) fn own_handles() -> Result<Vec<Component>> {
    let parts = r#"(type $own (resource (rep i32)))
        (core func $new (canon resource.new $own))
        (core module $part
            (import "" "new" (func $new (param i32) (result i32)))
            (func $start
                (loop $more (br_if $more (i32.lt_u (call $new (i32.const 0)) (i32.const 90000)))))
            (start $start))
        (core instance (instantiate $part (with "" (instance (export "new" (func $new))))))"#;
    Ok(vec![handler_with(parts, "", "")?])
}

/// A handler that runs `code` and acknowledges. `parts` are added to its component, and `fields` to
/// its module.
fn handler_with(parts: &str, fields: &str, code: &str) -> Result<Component> {
    let text = format!(
        r#"{parts}
        (core module $guest
            (memory (export "memory") 1)
            {fields}
            (func (export "realloc") (param i32 i32 i32 i32) (result i32) (i32.const 1024))
            (func (export "handle") (param i32) (result i32) {code} (i32.const 16))
            (func (export "post") (param i32)))"#
    );
    Ok(Component::Generated(wat::parse_str(wrap_in_handler(&text)?)?))
}

/// Adds fields to the module of the honest handler.
fn extend_module(add: impl FnOnce(&mut String) -> Result<()>) -> Result<Vec<Component>> {
    let module = read_wat("handlers/ack")?;
    let end = module.rfind(')').context("a module")?;
    let mut fields = module.get(..end).context("a module")?.to_owned();
    add(&mut fields)?;
    fields.push(')');
    from_wat(&wrap_in_handler(&fields)?)
}
