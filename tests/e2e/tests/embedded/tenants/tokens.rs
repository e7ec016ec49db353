//! Checks what a tenant's token can do, and what it can't.

use std::io::{Read, Write};
use std::net::TcpStream;

use pumphouse_e2e::script::{done, reject, reject_until_redriven};
use pumphouse_e2e::{
    Host, Output, Response, TIMEOUT, TestEnv, get, get_with_token, guest, post, request, run,
};
use serde_json::{Value, json};

pumphouse_e2e::tests! {
    another_tenant_learns_and_changes_nothing_with_any_operation,
    a_tenant_redrives_its_own_dead_letters_but_not_those_in_a_shared_destination,
    a_role_includes_only_the_roles_before_it,
    a_tenant_cannot_lift_the_operators_pause,
    revoking_a_token_ends_its_open_requests,
    a_token_stops_working_when_it_expires,
    a_token_in_the_environment_goes_to_no_other_host,
    a_tenant_with_too_many_open_requests_does_not_affect_others,
}

/// Every name of the tenant `victim` contains that word. Both tenants use the queue `shared`.
const TENANTS: &str = r#"
[tenants.victim.handlers.victim-handler]
component = "{guests}/conformance.wasm"

[tenants.other.handlers.work]
component = "{guests}/conformance.wasm"

[subscriptions.victim-subscription]
source.embedded.queue = "victim-source"
handler = "victim/victim-handler"
allow_test_messages = true
dead_letter.embedded.queue = "victim-dead"
invalid_message.embedded.queue = "shared"

[subscriptions.work]
source.embedded.queue = "work"
handler = "other/work"
dead_letter.embedded.queue = "dead"
invalid_message.embedded.queue = "shared"
"#;

const VICTIM_HANDLER: &str = "/v1/handlers/victim/victim-handler";

pub(crate) fn create_token(env: &TestEnv, name: &str, role: &str) -> String {
    let created = run(&mut env.pumphouse(&["tokens", "create", name, "--role", role]), "").ok();
    created.stdout.trim().to_owned()
}

/// Runs a command as a tenant does: with an address and a token, but no configuration file.
pub(crate) fn as_tenant(env: &TestEnv, token: &str, arguments: &[&str]) -> Output {
    let mut command = env.pumphouse(arguments);
    command.current_dir("/").env("PUMPHOUSE_URL", env.admin()).env("PUMPHOUSE_TOKEN", token);
    run(&mut command, "")
}

fn dead_letters(env: &TestEnv) -> Vec<Value> {
    let page = get(&(env.admin() + "/v1/dead-letters")).unwrap().json();
    page["entries"].as_array().unwrap().clone()
}

fn unacceptable() -> Value {
    json!({ "do": "reject", "reason": "unacceptable", "text": "on purpose" })
}

/// The names and ids of one tenant, which the test puts into the paths, queries and bodies of
/// requests.
struct Names {
    /// The tenant, and the beginning of all its names.
    tenant: &'static str,
    dead_letter: String,
    job: String,
}

impl Names {
    fn path(&self, template: &str) -> String {
        let Self { tenant, dead_letter, job } = self;
        let id = if template.contains("jobs") { job } else { dead_letter };
        let name = match template.split('/').nth(2) {
            Some("tenants") => (*tenant).to_owned(),
            Some("subscriptions") => format!("{tenant}-subscription"),
            _ if template.contains("settings") => format!("{tenant}_setting"),
            _ => format!("{tenant}_name"),
        };

        let path = template
            .replace("{tenant}", tenant)
            .replace("{handler}", &format!("{tenant}-handler"))
            .replace("{queue}", &format!("{tenant}-dead"))
            .replace("{name}", &name)
            .replace("{id}", id);
        assert!(!path.contains('{'), "the test has no value for a parameter of {template}");
        path
    }

    /// The queries and bodies to try. An operation with a body must be listed here.
    fn inputs(&self, operation: &Value) -> Vec<(String, Value)> {
        let Self { tenant, dead_letter, .. } = self;
        let (subscription, handler) =
            (format!("{tenant}-subscription"), format!("{tenant}/{tenant}-handler"));
        let bodies = |all: &[Value]| all.iter().map(|body| (String::new(), body.clone())).collect();
        let queries = |all: &[&str]| all.iter().map(|it| (format!("?{it}"), Value::Null)).collect();
        let filters = [
            json!({ "filter": { "ids": [dead_letter] } }),
            json!({ "filter": { "subscription": subscription } }),
            json!({ "filter": { "handler": handler } }),
        ];

        match operation["operationId"].as_str().unwrap() {
            "scan" => bodies(&[&filters[..], &[json!({})]].concat()),
            "discard" => {
                let mut all = [&filters[..], &[json!({ "all": true })]].concat();
                all.iter_mut().for_each(|body| body["unsaved"] = true.into());
                bodies(&all)
            }
            "redrive" => {
                let all = [json!({ "all": true }), json!({ "all": true, "to": subscription })];
                bodies(&[&filters[..], &all].concat())
            }
            "list_dead_letters" | "summarize_dead_letters" => queries(&[
                "",
                "missing=true",
                &format!("ids={dead_letter}"),
                &format!("handler={handler}"),
            ]),
            "list_handlers" => queries(&["", &format!("tenant={tenant}")]),
            "read_usage" | "list_tokens" => queries(&[&format!("tenant={tenant}")]),
            "read_deliveries" => queries(&["", &format!("subscription={subscription}")]),
            "read_activity" => queries(&[
                "",
                &format!("subscriptions={subscription}"),
                &format!("tenant={tenant}"),
            ]),
            "status" => queries(&["", "waiting=true", &format!("tenant={tenant}")]),
            "list_tenants" => queries(&["", &format!("search={tenant}")]),
            "deploy" => vec![(format!("?digest={}", "0".repeat(64)), json!("no component"))],
            "roll_back" => bodies(&[json!({}), json!({ "version": "1" })]),
            "publish" | "publish_test_message" => bodies(&[json!({ "body": "" })]),
            "publish_batch" | "publish_test_batch" => {
                bodies(&[json!({ "messages": [{ "body": "" }] })])
            }
            "read_dead_letters" => queries(&[&format!("ids={dead_letter}")]),
            "set_setting" | "set_secret" => bodies(&[json!({ "value": "long enough" })]),
            "add_tenant" => bodies(&[json!({ "plan": "free" })]),
            "create_token" => bodies(&[json!({ "role": "operate" })]),
            "sign_in" => bodies(&[json!({ "code": tenant })]),
            name if operation.get("requestBody").is_some() => panic!("no body for {name}"),
            _ => queries(&[""]),
        }
    }

    /// The answer's status and text, with placeholders for these names, and for the id of a job or
    /// the sign-in code that the request has created. Answers about different tenants can then be
    /// compared.
    fn anonymize(&self, response: &Response) -> String {
        let Self { tenant, dead_letter, job } = self;
        let mut text = response.text.replace(dead_letter, "ID").replace(job, "JOB");
        if let Some(own_job) = response.json()["id"].as_str() {
            text = text.replace(own_job, "OWN JOB");
        }
        // In the activity of the last hour, the caller's own total changes with the clock. So
        // compare only the subscriptions.
        if response.json()["start"].is_string() {
            text = response.json()["subscriptions"].to_string();
        }
        if let Some(own_code) = response.json()["code"].as_str() {
            text = text.replace(own_code, "OWN CODE");
        }
        format!("{} {}", response.status, text.replace(tenant, "TENANT"))
    }
}

/// Sends a request, and waits for the end of a job that it starts.
fn call(env: &TestEnv, token: &str, method: &str, path: &str, body: &Value) -> Response {
    let mut response = request(method, &(env.admin() + path), token, body);
    while response.status == 202 {
        let job = format!("{}/v1/jobs/{}", env.admin(), response.json()["id"].as_str().unwrap());
        response = get_with_token(&job, token).unwrap();
    }
    response
}

/// Everything that the operator sees of the tenant `victim`.
fn state_of_victim(env: &TestEnv) -> Vec<Value> {
    let paths = ["/status", "/v1/tokens", "/v1/dead-letters"];
    let of_handler = ["versions", "settings", "secrets"].map(|it| format!("{VICTIM_HANDLER}/{it}"));
    let paths = paths.map(str::to_owned).into_iter().chain(of_handler);

    let mut state = Vec::from_iter(paths.map(|path| get(&(env.admin() + &path)).unwrap().json()));
    // Leave out the rates, because they fall over time even if nothing happens.
    for subscription in state[0]["subscriptions"].as_array_mut().unwrap() {
        subscription["messages_per_second"].take();
    }
    state.extend(["victim-source", "victim-dead", "shared"].map(|it| env.peek(it).len().into()));
    state
}

/// Starts a host on which the tenant `victim` has two versions, a setting and a secret.
fn start_with_uploads() -> (TestEnv, Host) {
    let config = TENANTS.replacen("component = ", "# component = ", 1);
    let mut env = TestEnv::with_host(r#"secrets_key.env = "KEY""#, &config);
    env.set_var("KEY", &"k".repeat(64));
    let host = env.spawn();
    host.wait_for_line("admin API started");

    for (kind, name) in [("settings", "victim_setting"), ("secrets", "victim_name")] {
        let (path, value) =
            (format!("{VICTIM_HANDLER}/{kind}/{name}"), json!({ "value": "of the victim" }));
        assert_eq!(call(&env, &env.token(), "PUT", &path, &value).status, 204);
    }
    for name in ["version_one", "conformance"] {
        let _ = env.for_handler("victim-handler", &["deploy", guest(name).to_str().unwrap()]).ok();
    }
    (env, host)
}

/// An attacker calls every operation twice: with the victim's names, and with names that don't
/// exist. Both answers must be the same, and the victim's state must not change.
fn another_tenant_learns_and_changes_nothing_with_any_operation() {
    let (env, host) = start_with_uploads();
    let own_token = create_token(&env, "victim/victim_name", "operate");
    let token = create_token(&env, "other/attacker", "operate");
    env.publish_all("victim-subscription", &[], &[reject(), unacceptable()]);
    host.wait_until(TIMEOUT, "two dead letters", || dead_letters(&env).len() == 2);
    host.wait_until_settled(TIMEOUT);

    let entries = dead_letters(&env);
    let entry = entries.iter().find(|entry| entry["reason"] == "delivery-error").unwrap();
    let job = call(&env, &own_token, "POST", "/v1/dead-letters/scan", &json!({})).json();
    let id_of = |object: &Value| object["id"].as_str().unwrap().to_owned();
    let victim = Names { tenant: "victim", dead_letter: id_of(entry), job: id_of(&job) };
    let nobody =
        Names { tenant: "nobody", dead_letter: "f".repeat(16), job: "nobody.ffff".to_owned() };
    let before = state_of_victim(&env);

    let answers = |names: &Names, token: &str, (method, template, operation): &Operation| {
        let send = |(query, body): (String, Value)| {
            call(&env, token, method, &(names.path(template) + &query), &body)
        };
        Vec::from_iter(names.inputs(operation).into_iter().map(send))
    };
    let mut operations = list_operations(&env);
    for operation in &operations {
        let real = answers(&victim, &token, operation);
        for (real, made_up) in real.iter().zip(answers(&nobody, &token, operation)) {
            let is_leak = ["victim", "shared"].iter().any(|name| made_up.text.contains(name));
            assert!(!is_leak, "{operation:?}: {made_up:?}");
            assert_eq!(victim.anonymize(real), nobody.anonymize(&made_up), "{operation:?}");
        }
    }
    assert_eq!(state_of_victim(&env), before);

    // Check that those requests were meaningful: with the victim's own token, they must not be
    // refused. `GET` requests go first, `DELETE` requests next, and redrives and discards among the
    // last. That way, no request removes what a later one needs. Signing in is left out, because it
    // takes a code instead of a token.
    operations.retain(|(_, path, _)| path != "/v1/sign-in");
    operations.sort_by_key(|(method, ..)| ["GET", "DELETE"].map(|first| method != first));
    for operation in &operations {
        for answer in answers(&victim, &own_token, operation) {
            let is_refused = matches!(answer.status, 401 | 403 | 404);
            assert_eq!(is_refused, is_for_operator(operation), "{operation:?}: {answer:?}");
        }
    }
}

/// The method, the path with its placeholders, and the description.
type Operation = (String, String, Value);

fn list_operations(env: &TestEnv) -> Vec<Operation> {
    let api = get(&(env.admin() + "/openapi.json")).unwrap().json();
    let mut all = Vec::new();
    for (template, operations) in api["paths"].as_object().unwrap() {
        for (method, operation) in operations.as_object().unwrap() {
            all.push((method.to_uppercase(), template.clone(), operation.clone()));
        }
    }
    all
}

fn is_for_operator((_, path, description): &Operation) -> bool {
    let prefixes = ["/metrics", "/v1/queues", "/v1/tokens", "/v1/tenants/{name}/"];
    prefixes.iter().any(|prefix| path.starts_with(prefix))
        || description["operationId"] == "add_tenant"
}

fn a_tenant_redrives_its_own_dead_letters_but_not_those_in_a_shared_destination() {
    let env = TestEnv::new(TENANTS);
    let host = env.start();
    let token = create_token(&env, "other/on-call", "operate");
    env.publish_all("work", &[], &[reject_until_redriven(&done()), unacceptable()]);
    env.publish("victim-subscription", &reject_until_redriven(&done()));
    host.wait_until(TIMEOUT, "three dead letters", || dead_letters(&env).len() == 3);

    let summary = get_with_token(&(env.admin() + "/v1/dead-letters/summary"), &token).unwrap();
    assert_eq!(summary.json()["total"], 1);
    let _ = as_tenant(&env, &token, &["dead-letters", "redrive", "--all"]).ok();

    let waiting = ["dead", "shared", "victim-dead"].map(|queue| env.peek(queue).len());
    assert_eq!(waiting, [0, 1, 1]);
    assert!(host.log.text().contains("with token other/on-call"));
}

fn a_role_includes_only_the_roles_before_it() {
    let env = TestEnv::new(TENANTS);
    let host = env.start();

    for (role, may_pause) in [("read", false), ("deploy", false), ("operate", true)] {
        let token = create_token(&env, &format!("other/{role}"), role);
        assert!(as_tenant(&env, &token, &["status"]).ok().stdout.contains("other/work"));

        let pause = as_tenant(&env, &token, &["pause", "work"]);
        assert_eq!(pause.code == 0, may_pause, "{pause:#?}");
        assert_eq!(pause.stderr.contains("needs the role operate"), !may_pause, "{pause:#?}");
        assert!(!host.log.text().contains(&token));
    }

    let without_token = as_tenant(&env, "", &["status"]);
    assert!(without_token.stderr.starts_with("error: the token is missing"), "{without_token:#?}");

    let again = post(&(env.admin() + "/v1/tokens/other/read"), &json!({ "role": "operate" }));
    assert_eq!(again.status, 409);
}

/// Opens a request, and never sends its body.
fn open_request(env: &TestEnv, token: &str) -> TcpStream {
    let mut stream = TcpStream::connect(("127.0.0.1", env.port())).unwrap();
    let head = format!(
        "POST /v1/dead-letters/scan HTTP/1.1\r\nhost: localhost\r\nauthorization: Bearer {token}\r\n\
         content-type: application/json\r\ncontent-length: 2\r\nexpect: 100-continue\r\n\r\n"
    );
    stream.write_all(head.as_bytes()).unwrap();

    // The host asks for the body after it has accepted the token.
    let mut answer = [0; 25];
    stream.read_exact(&mut answer).unwrap();
    assert_eq!(&answer, b"HTTP/1.1 100 Continue\r\n\r\n");
    stream
}

fn revoking_a_token_ends_its_open_requests() {
    let env = TestEnv::new(TENANTS);
    let _host = env.start();
    let token = create_token(&env, "other/laptop", "operate");
    let mut stream = open_request(&env, &token);

    let url = env.admin() + "/v1/tokens/other/laptop";
    assert_eq!(request("DELETE", &url, &env.token(), &Value::Null).status, 204);

    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    assert!(answer.starts_with("HTTP/1.1 401"), "{answer}");
    assert!(as_tenant(&env, &token, &["status"]).stderr.contains("revoked"));
    assert!(!run(&mut env.pumphouse(&["tokens", "list"]), "").ok().stdout.contains("laptop"));
}

fn a_token_in_the_environment_goes_to_no_other_host() {
    let env = TestEnv::new(TENANTS);
    let host = env.start();
    let token = create_token(&env, "other/ci", "operate");
    let pause = |arguments: &[&str], url: &str| {
        let mut command = env.pumphouse(&["pause", "work"]);
        run(command.args(arguments).env("PUMPHOUSE_URL", url).env("PUMPHOUSE_TOKEN", &token), "")
    };

    // `--url` names another host than `PUMPHOUSE_URL`, so the command must not send
    // `PUMPHOUSE_TOKEN`. It succeeds anyway, because it finds the operator's token in the host's
    // folder.
    let _ = pause(&["--url", &env.admin()], "https://example.com:9180").ok();
    assert!(!host.log.text().contains("token other/ci"));
    let _ = env.command("resume", &["work"]).ok();
    let _ = as_tenant(&env, &token, &["resume", "work", "--url", &env.admin()]).ok();
    assert!(host.log.text().contains("token other/ci"));

    let project = env.path("project.toml");
    std::fs::write(&project, "build.entry = 'app.main'").unwrap();
    let refused = pause(&["--config", project.to_str().unwrap()], "");
    assert!(refused.stderr.contains("describes no host"), "{refused:#?}");
}

fn a_token_stops_working_when_it_expires() {
    let env = TestEnv::new(TENANTS);
    let host = env.start();
    let [short, long] = [("other/short", "1s"), ("other/long", "90d")].map(|(name, time)| {
        let arguments = ["tokens", "create", name, "--role", "read", "--expires-in", time];
        run(&mut env.pumphouse(&arguments), "").ok().stdout.trim().to_owned()
    });

    let status = |token| get_with_token(&(env.admin() + "/status"), token).unwrap().status;
    host.wait_until(TIMEOUT, "the expiry", || status(&short) == 401);
    assert_eq!(status(&long), 200);
}

fn a_tenant_with_too_many_open_requests_does_not_affect_others() {
    let env = TestEnv::new(TENANTS);
    let _host = env.start();
    let tokens = ["other/flood", "victim/ci"].map(|name| create_token(&env, name, "operate"));

    let _open = Vec::from_iter((0..16).map(|_| open_request(&env, &tokens[0])));

    let status = |token: String| get_with_token(&(env.admin() + "/status"), &token).unwrap().status;
    assert_eq!(tokens.map(status), [429, 200]);
}

fn a_tenant_cannot_lift_the_operators_pause() {
    let env = TestEnv::new(TENANTS);
    let host = env.start();
    let token = create_token(&env, "other/on-call", "operate");
    let tenant = |command| as_tenant(&env, &token, &[command, "work"]);
    let is_paused = |host: &Host| host.status_of("subscriptions", "work")["condition"] == "paused";

    let _ = env.publish("work", &json!({ "do": "reject" }));
    host.wait_for_metric("pumphouse_dead_letter_messages_total", &[], 1);
    let _ = tenant("pause").ok();
    let _ = env.command("pause", &["work"]).ok();
    assert_eq!(host.stop(), 0);

    // The tenant may neither resume nor pause. A new pause would replace the operator's, and the
    // tenant could then lift it.
    let host = env.start();
    for command in ["pause", "resume"] {
        let output = tenant(command);
        assert!(output.code == 1 && output.stderr.contains("only the operator"), "{output:#?}");
    }
    assert!(is_paused(&host));
    let redrive = as_tenant(&env, &token, &["dead-letters", "redrive", "--all"]);
    assert!(redrive.code == 1 && redrive.stdout.contains("only the operator can"), "{redrive:#?}");

    let _ = env.command("resume", &["work"]).ok();
    let _ = tenant("pause").ok();
    assert!(is_paused(&host));
    let _ = tenant("resume").ok();
    assert!(!is_paused(&host));
}
