//! Completes the OpenAPI description with what the endpoints' attributes can't say.

use pumphouse_store::dead_letters::JobStatus;
use serde_json::{Value, json};
use utoipa::OpenApi;

use crate::json::Problem;

/// Base64 with padding, and without stray bits in its last character.
const BASE64: &str =
    "^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/][AQgw]==|[A-Za-z0-9+/]{2}[AEIMQUYcgkosw048]=)?$";

#[derive(OpenApi)]
#[openapi(
    info(
        title = "Pumphouse admin API",
        description = "Watch a host, deploy handlers, pause subscriptions, and manage dead letters. A tenant's token reaches only what that tenant owns."
    ),
    components(schemas(JobStatus, Problem)),
    security(("token" = []))
)]
pub(crate) struct Description;

pub(crate) fn complete(description: utoipa::openapi::OpenApi) -> Value {
    let mut description = json!(description);

    let paths = description.get_mut("paths").and_then(Value::as_object_mut);
    for (path, operations) in paths.into_iter().flatten() {
        for (_, operation) in operations.as_object_mut().into_iter().flatten() {
            add_path_parameters(path, operation);
            add_integer_limits(operation);
        }
    }

    let token = json!({ "type": "http", "scheme": "bearer" });
    let components = json!({ "securitySchemes": { "token": token }, "schemas": constraints() });
    merge(&mut description, json!({ "components": components }));
    description
}

/// Describes each `{name}` in the path, so that no endpoint can forget it.
fn add_path_parameters(path: &str, operation: &mut Value) {
    let described = operation.get("parameters").and_then(Value::as_array);
    let mut parameters = described.cloned().unwrap_or_default();

    for name in path.split('/').filter_map(|part| part.strip_prefix('{')?.strip_suffix('}')) {
        if !parameters.iter().any(|parameter| parameter.get("name").is_some_and(|it| it == name)) {
            let schema = json!({ "type": "string" });
            parameters
                .push(json!({ "name": name, "in": "path", "required": true, "schema": schema }));
        }
    }

    if !parameters.is_empty() {
        merge(operation, json!({ "parameters": parameters }));
    }
}

/// Declares each integer parameter as a `u64`, unless it already has a maximum.
fn add_integer_limits(operation: &mut Value) {
    let parameters = operation.get_mut("parameters").and_then(Value::as_array_mut);
    for parameter in parameters.into_iter().flatten() {
        if parameter.pointer("/schema/type").is_some_and(|name| name == "integer")
            && parameter.pointer("/schema/maximum").is_none()
        {
            merge(parameter, json!({ "schema": { "format": "uint64", "maximum": u64::MAX } }));
        }
    }
}

/// The rules for request bodies that don't follow from their Rust types, by schema.
fn constraints() -> Value {
    let text = json!({ "type": "string" });
    let pair = json!({ "type": "array", "items": text, "minItems": 2, "maxItems": 2 });
    let base64 = json!({ "pattern": BASE64 });

    let conditions =
        ["ids", "group", "subscription", "handler", "reason", "text", "since", "until"];
    let has_condition = conditions.map(|name| json!({ "required": [name] }));
    let is_true =
        |name: &str| json!({ "required": [name], "properties": { name: { "const": true } } });
    // A request must say which dead letters it means: with `all`, or with a condition in `filter`.
    let selection = json!([
        is_true("all"),
        { "required": ["filter"], "properties": { "filter": is_true("duplicates") } },
        { "required": ["filter"], "properties": { "filter": { "anyOf": has_condition } } },
    ]);
    let one_id = json!({ "required": ["ids"], "properties": { "ids": { "maxItems": 1 } } });

    json!({
        // A discard must also list the ids, unless it sets `unsaved` or `dry_run`.
        "DiscardRequest": {
            "allOf": [
                { "anyOf": selection },
                { "anyOf": [
                    is_true("unsaved"),
                    is_true("dry_run"),
                    { "required": ["filter"], "properties": { "filter": { "required": ["ids"] } } },
                ] },
            ],
        },
        // A redrive with a corrected body (`body_base64`) must select a single id.
        "RedriveRequest": {
            "properties": {
                "body_base64": base64,
                "rate": { "format": "uint32", "maximum": u32::MAX },
            },
            "allOf": [
                { "anyOf": selection },
                { "anyOf": [
                    { "properties": { "body_base64": { "type": "null" } } },
                    { "required": ["filter"], "properties": { "filter": one_id } },
                ] },
            ],
        },
        "JsonMessage": {
            "properties": {
                "headers": { "type": ["object", "array"], "additionalProperties": text, "items": pair },
                "published_at": { "anyOf": [
                    { "type": "string", "format": "date-time" },
                    { "type": "number", "minimum": 0 },
                    { "type": "null" },
                ] },
                "delivery_count": { "format": "uint32", "maximum": u32::MAX },
                "body_base64": base64,
            },
            "not": {
                "required": ["body", "body_base64"],
                "properties": { "body": text, "body_base64": text },
            },
        },
    })
}

/// Adds the fields of `patch` to `target`, also in nested objects.
fn merge(target: &mut Value, patch: Value) {
    match (target, patch) {
        (Value::Object(target), Value::Object(patch)) => {
            for (name, value) in patch {
                merge(target.entry(name).or_insert(Value::Null), value);
            }
        }
        (target, patch) => *target = patch,
    }
}
