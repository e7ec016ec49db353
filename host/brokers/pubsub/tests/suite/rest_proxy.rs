//! A proxy for Pub/Sub's REST API, which Google's library uses for topics and subscriptions. Rules
//! change the responses about single resources.

use std::collections::HashMap;
use std::sync::Arc;

use axum::Router;
use axum::body::Bytes;
use axum::http::header::CONTENT_TYPE;
use axum::http::{Method, StatusCode, Uri};
use parking_lot::Mutex;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::net::TcpListener;
use tokio_util::task::AbortOnDropHandle;

const DENIED: &str = r#"{"error": {"code": 403, "status": "PERMISSION_DENIED", "message": "no"}}"#;

type Response = (StatusCode, String);
type Rule = Box<dyn Fn(Response) -> Response + Send>;

/// Stops when it is dropped.
pub(crate) struct RestProxy {
    endpoint: String,
    /// By the full name of a resource.
    rules: Arc<Mutex<HashMap<String, Rule>>>,
    _server: AbortOnDropHandle<()>,
}

impl RestProxy {
    pub(crate) async fn start(emulator: &str) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let endpoint = format!("http://{}", listener.local_addr().expect("an address"));
        let rules = Arc::new(Mutex::new(HashMap::<String, Rule>::new()));

        let (emulator, current_rules) = (emulator.to_owned(), rules.clone());
        let router = Router::new().fallback(async move |method: Method, uri: Uri, body: Bytes| {
            let response = forward(&emulator, method, &uri, body).await;
            match current_rules.lock().get(uri.path().trim_start_matches("/v1/")) {
                Some(rule) => rule(response),
                None => response,
            }
        });
        let server = tokio::spawn(async { axum::serve(listener, router).await.expect("a server") });
        Self { endpoint, rules, _server: AbortOnDropHandle::new(server) }
    }

    pub(crate) fn endpoint(&self) -> &str {
        &self.endpoint
    }

    /// Changes the topic or subscription with this name in every response.
    pub(crate) fn rewrite<T: Serialize + DeserializeOwned + 'static>(
        &self,
        name: &str,
        change: fn(&mut T),
    ) {
        self.add_rule(name, move |(status, body)| {
            let mut resource = serde_json::from_str(&body).expect("a resource");
            change(&mut resource);
            (status, serde_json::to_string(&resource).expect("JSON"))
        });
    }

    /// Answers as Pub/Sub does if a permission is missing.
    pub(crate) fn deny(&self, name: &str) {
        self.respond(name, StatusCode::FORBIDDEN, DENIED);
    }

    pub(crate) fn respond(&self, name: &str, status: StatusCode, body: &'static str) {
        self.add_rule(name, move |_| (status, body.to_owned()));
    }

    pub(crate) fn clear_rules(&self) {
        self.rules.lock().clear();
    }

    fn add_rule(&self, name: &str, rule: impl Fn(Response) -> Response + Send + 'static) {
        self.rules.lock().insert(name.to_owned(), Box::new(rule));
    }
}

async fn forward(emulator: &str, method: Method, uri: &Uri, body: Bytes) -> Response {
    // reqwest needs a crypto provider even without TLS.
    #[expect(deprecated, reason = "we keep ring; see ADR 110")]
    let _ = rustls::crypto::ring::default_provider().install_default();
    let url = format!("{emulator}{}", uri.path_and_query().expect("a path"));
    let request = reqwest::Client::new().request(method, url).body(body);
    let response = request.header(CONTENT_TYPE, "application/json").send().await;
    let response = response.expect("the emulator responds");
    (response.status(), response.text().await.expect("a body"))
}
