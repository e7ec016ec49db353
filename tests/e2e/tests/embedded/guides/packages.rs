//! Checks the configurations in `deploy/`, and that the files around them agree with them.

use std::fs;
use std::os::unix::net::UnixDatagram;
use std::time::Duration;

use pumphouse_e2e::{TestEnv, root, run};

use crate::support::common::work;

pumphouse_e2e::tests! {
    the_configuration_for_compose_is_valid,
    the_configuration_for_kubernetes_is_valid,
    a_pod_requests_as_much_memory_as_its_limit,
    a_host_is_killed_ten_seconds_after_its_shutdown_timeout,
    systemd_is_notified_when_the_handlers_are_compiled,
}

const COMPOSE: &str = "docker-compose.yaml";
const COMPOSE_CONFIG: &str = "deploy/compose/pumphouse.toml";
const DEPLOYMENT: &str = "deploy/kubernetes/deployment.yaml";
const KUBERNETES_CONFIG: &str = "deploy/kubernetes/pumphouse.toml";

fn read(path: &str) -> String {
    fs::read_to_string(root().join(path)).unwrap()
}

/// The rest of the first line that starts with `key`.
fn value(path: &str, key: &str) -> String {
    let text = read(path);
    let value = text.lines().find_map(|line| line.trim().strip_prefix(key));
    value.unwrap_or_else(|| panic!("{key} in {path}")).to_owned()
}

fn the_configuration_for_compose_is_valid() {
    let env = TestEnv::new("");
    let handlers = "tests/frozen/handler-1.0.0";
    assert!(read(COMPOSE).contains(&format!("./{handlers}:/handlers:")));
    let handlers = format!("{}/", root().join(handlers).display());
    fs::write(env.config(), read(COMPOSE_CONFIG).replace("/handlers/", &handlers)).unwrap();

    let mut check = env.pumphouse(&["check", "-c"]);
    check.arg(env.config());
    for name in ["DATABASE_URL", "QUEUES_URL", "PUMPHOUSE_TOKEN", "SECRETS_KEY"] {
        check.env(name, value(COMPOSE, &format!("{name}: ")));
    }

    assert!(run(&mut check, "").ok().stdout.contains("greetings → acme/greeter"));
}

fn the_configuration_for_kubernetes_is_valid() {
    let env = TestEnv::new("");
    for (folder, file, text) in [
        ("host", "database-url", value(COMPOSE, "DATABASE_URL: ")),
        ("host", "admin-token", value(COMPOSE, "PUMPHOUSE_TOKEN: ")),
        ("host", "secrets-key", value(COMPOSE, "SECRETS_KEY: ")),
        ("tls", "tls.crt", String::new()),
        ("tls", "tls.key", String::new()),
    ] {
        assert!(read(DEPLOYMENT).contains(&format!("mountPath: /secrets/{folder},")));
        let folder = env.path("secrets").join(folder);
        fs::create_dir_all(&folder).unwrap();
        fs::write(folder.join(file), text).unwrap();
    }
    fs::write(env.config(), read(KUBERNETES_CONFIG).replace("\"/secrets/", "\"secrets/")).unwrap();

    let printed = env.command("check", &[]).ok().stdout;
    assert!(printed.ends_with("0 errors, 0 warnings\n"), "{printed}");
}

fn a_pod_requests_as_much_memory_as_its_limit() {
    let memory = |key| value(DEPLOYMENT, key).split_once("memory: ").unwrap().1.to_owned();
    assert_eq!(memory("requests: "), memory("limits: "));
}

fn a_host_is_killed_ten_seconds_after_its_shutdown_timeout() {
    let seconds = |path, key| value(path, key).trim_matches(['"', 's']).parse::<u64>().unwrap();
    let timeout = |path| seconds(path, "shutdown_timeout = ");

    assert_eq!(seconds(COMPOSE, "stop_grace_period: "), timeout(COMPOSE_CONFIG) + 10);
    assert_eq!(
        seconds(DEPLOYMENT, "terminationGracePeriodSeconds: "),
        seconds(DEPLOYMENT, "seconds: ") + timeout(KUBERNETES_CONFIG) + 10
    );
}

fn systemd_is_notified_when_the_handlers_are_compiled() {
    let mut env = TestEnv::new(&work(""));
    env.use_separate_compile_cache();
    let path = env.path("notify");
    let systemd = UnixDatagram::bind(&path).unwrap();
    // The compiler has a low priority, so it is slow on a busy machine.
    systemd.set_read_timeout(Some(Duration::from_mins(3))).unwrap();
    env.set_var("NOTIFY_SOCKET", path.to_str().unwrap());

    let host = env.spawn();
    let receive = || {
        let mut report = vec![0; 128];
        let length = systemd.recv(&mut report).unwrap();
        report.truncate(length);
        String::from_utf8(report).unwrap()
    };
    let mut report = receive();
    // On a fast machine, the handlers may be compiled before the first report.
    if report == "STATUS=loading the handlers" {
        report = receive();
    }
    assert_eq!(report, "READY=1\nSTATUS=");
    assert_eq!(host.readiness(), 200);
    assert_eq!(host.stop(), 0);
}
