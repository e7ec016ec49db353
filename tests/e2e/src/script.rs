//! Configures the conformance guest, and builds message bodies for it. That guest is the handler
//! that most tests run: it reads each body as a script, and does what the script says.

use serde_json::{Value, json};

/// The configuration of the handler `acme/work`, which runs the guest with this deadline for each
/// call. The host leases each message for ten seconds longer than the deadline.
#[must_use]
pub fn handler(deadline: &str) -> String {
    format!(
        r#"
[tenants.acme]
limits = {{ memory = "16MiB", deadline = "{deadline}" }}

[tenants.acme.handlers.work]
component = "{{guests}}/conformance.wasm"
"#
    )
}

/// Logs "done" and acknowledges the message.
#[must_use]
pub fn done() -> Value {
    json!({ "do": "log", "text": "done", "then": "ack" })
}

/// Like [`done`], after a pause.
#[must_use]
pub fn done_after(ms: u64) -> Value {
    json!({ "do": "sleep", "ms": ms, "then": done() })
}

/// Hangs for ten minutes at the first delivery, and acknowledges the next delivery.
#[must_use]
pub fn hang_once() -> Value {
    sequence(&[done_after(600_000), done()])
}

/// Rejects the message with a delivery error.
#[must_use]
pub fn reject() -> Value {
    json!({ "do": "reject", "reason": "delivery-error", "text": "on purpose" })
}

/// Rejects the message, and runs `then` after a redrive.
#[must_use]
pub fn reject_until_redriven(then: &Value) -> Value {
    json!({ "do": "reject-until-redriven", "text": "on purpose", "then": then })
}

/// Runs the first of `steps` at the first delivery, the second at the next delivery, and so on.
#[must_use]
pub fn sequence(steps: &[Value]) -> Value {
    json!({ "do": "sequence", "steps": steps })
}

/// Publishes a message to a granted destination, then runs `then`.
#[must_use]
pub fn publish(destination: &str, body: &Value, then: &Value) -> Value {
    json!({ "do": "publish", "to": destination, "body": body, "then": then })
}

/// Runs a statement, logs its rows, then runs `then`.
#[must_use]
pub fn sql(statement: &str, parameters: &[&str], then: &Value) -> Value {
    json!({ "do": "sql", "statement": statement, "parameters": parameters, "then": then })
}
