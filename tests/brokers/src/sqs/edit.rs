//! Ready-made changes to SQS's answers, which a test can pass to the proxy's `rewrite`.

use serde_json::Value;

/// Changes the JSON of an answer. Also gets the JSON of the request.
pub(super) type Edit = dyn Fn(&Value, &mut Value) + Send + Sync;

/// Duplicates every received message, with the same receipt handle.
pub fn twice(_request: &Value, response: &mut Value) {
    let Some(messages) = messages(response) else { return };
    *messages = messages.iter().flat_map(|message| [message.clone(), message.clone()]).collect();
}

/// Removes a system attribute, such as `ApproximateReceiveCount`, from every received message.
pub fn without_attribute(name: &str) -> impl Fn(&Value, &mut Value) + Send + Sync + 'static {
    let name = name.to_owned();
    move |_, response| {
        for message in messages(response).into_iter().flatten() {
            if let Some(attributes) = message.get_mut("Attributes").and_then(Value::as_object_mut) {
                attributes.remove(&name);
            }
        }
    }
}

fn messages(response: &mut Value) -> Option<&mut Vec<Value>> {
    response.get_mut("Messages")?.as_array_mut()
}
