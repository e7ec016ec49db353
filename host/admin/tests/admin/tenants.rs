//! Tests tenants and handlers over HTTP: limits, grants, usage and pages.

use serde_json::{Value, json};

use crate::Admin;

fn names(page: &Value, list: &str) -> Vec<String> {
    let items = page[list].as_array().unwrap().iter();
    items.map(|item| item["name"].as_str().unwrap().to_owned()).collect()
}

fn usage_json() -> Value {
    json!({
        "calls": 10, "acks": 7, "defers": 0, "rejects": 0,
        "faults": { "memory": 2, "trap": 1 }, "limit_trips": { "memory": 2 }, "dropped": 0,
        "duration_seconds": 4.0, "duration_peak_seconds": 2.5,
        "cpu_seconds": 1.5, "wait_seconds": 0.0,
        "memory_peak_bytes": 1 << 20, "memory_recent_peak_bytes": 0,
        "host_calls": 9, "bytes_in": 100, "bytes_out": 10,
        "log_lines": 0, "log_bytes": 0, "log_dropped": 3, "instances": 0, "instances_peak": 0,
    })
}

#[tokio::test]
async fn a_tenant_shows_its_limits_and_usage() {
    let admin = Admin::with_tenants(2).await;
    let expected = json!({
        "name": "t0001", "handlers": 3, "problems": 1,
        "plan": null, "state": "active", "condition": null, "backlog": null, "is_paused": false,
        "limits": { "messages_rate": "10 a second" },
        "weight": 100, "running": 1, "waiting": 2, "throttled": true, "waits_for": null,
        "usage": usage_json(),
    });
    assert_eq!(admin.get_json("/v1/tenants/t0001").await, (200, expected.clone()));
    let (status, page) = admin.get_json("/v1/tenants").await;
    assert_eq!((status, &page["tenants"][1], &page["next"]), (200, &expected, &Value::Null));
    let (status, response) = admin.get_json("/v1/tenants/nobody").await;
    assert_eq!((status, response["detail"].as_str()), (404, Some("unknown tenant \"nobody\"")));
}

#[tokio::test]
async fn a_handler_shows_its_limits_grants_and_usage() {
    let admin = Admin::with_tenants(1).await;
    let expected = json!({
        "name": "t0000/b", "tenant": "t0000", "digest": "0123abcd", "component": "orders.wasm",
        "problem": "not a component", "instances": "a fresh one for each message",
        "limits": { "memory": "16MiB" }, "grants": ["logging", "secrets.token"],
        "usage": usage_json(),
    });
    assert_eq!(admin.get_json("/v1/handlers/t0000/b").await, (200, expected));
    // `FakeHost` has no limits or grants for `c`, as if a reload had just removed it.
    let (_, removed) = admin.get_json("/v1/handlers/t0000/c").await;
    assert_eq!((&removed["instances"], &removed["grants"]), (&Value::Null, &json!([])));
    assert_eq!(admin.get_json("/v1/handlers/t0000/d").await.0, 404);
    assert_eq!(admin.get_json("/v1/handlers/t0000").await.0, 404);
}

/// Reads ten thousand handlers page by page. Each appears once and in order.
#[tokio::test]
async fn a_long_list_comes_in_pages() {
    let admin = Admin::with_tenants(3_334).await;
    let mut all = Vec::new();
    let mut path = "/v1/handlers?limit=1000".to_owned();
    loop {
        let (status, page) = admin.get_json(&path).await;
        assert_eq!(status, 200);
        all.extend(names(&page, "handlers"));
        let Some(next) = page["next"].as_str() else { break };
        assert_eq!(Some(next), all.last().map(String::as_str));
        path = format!("/v1/handlers?limit=1000&after={next}");
    }
    assert_eq!(all.len(), 10_002);
    assert!(all.is_sorted());
    let (_, page) = admin.get_json("/v1/handlers?limit=1000000").await;
    assert_eq!(names(&page, "handlers").len(), 1_000, "a page is bounded");
    let (_, page) = admin.get_json("/v1/handlers?tenant=t0007").await;
    assert_eq!(names(&page, "handlers"), ["t0007/a", "t0007/b", "t0007/c"]);
    let (_, page) = admin.get_json("/v1/tenants?limit=2&after=t0001").await;
    assert_eq!((names(&page, "tenants").len(), &page["next"]), (2, &json!("t0003")));
}

#[tokio::test]
async fn invalid_paging_parameters_are_refused() {
    let admin = Admin::with_tenants(1).await;
    for path in ["/v1/handlers?limit=many", "/v1/tenants?page=2", "/v1/tenants?limit=-1"] {
        let (status, response) = admin.get_json(path).await;
        assert_eq!(status, 400, "{path}");
        assert!(response["detail"].is_string(), "{path}");
    }
}
