//! Tries the handlers' cloud identities, databases and TCP servers, as a host would use them.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use pumphouse_config::{Config, HandlerConfig, Secret};
use pumphouse_contract::ports::{
    AwsRole, Database, DatabaseGrant, DatabaseUnavailable, Databases, GoogleTokenError,
    GoogleTokenKind, StsError,
};
use pumphouse_net::{Connector, Network, NetworkSettings};
use pumphouse_runtime::{Note, NoteKind, url_reader};
use pumphouse_sandbox::protocol::network::{DialError, Refusal};
use pumphouse_sandbox::{HttpGrant, TcpRule};
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::{brokers, store};

const TCP_TIMEOUT: Duration = Duration::from_secs(10);
/// The time for checking one database. It is long, because the check may have to try several
/// servers in the URL. It must also find out whether the database is on the same server as the
/// host's store.
const DATABASE_TIMEOUT: Duration = Duration::from_secs(60);

type Checks = JoinSet<Option<Note>>;

/// Tries all grants concurrently, and returns their problems. Changes nothing, and sends nothing to
/// the TCP servers.
pub(super) async fn check(config: &Config) -> Vec<Note> {
    let mut checks = Checks::new();
    check_aws_roles(config, &mut checks);
    check_service_accounts(config, &mut checks);

    // Ignore a store whose URL can't be read. That is reported separately, and would otherwise make
    // the check of every database fail.
    let store_url = config.host.store.as_ref().filter(|url| url.resolve().is_ok());
    let databases = store::databases(store_url);
    // An open connection pool reserves its PostgreSQL role for its handler. Keep all pools open
    // until the end, so that the checks notice if two handlers share a role.
    let _pools = databases.as_deref().map(|it| check_databases(config, it, &mut checks));
    check_tcp_servers(config, databases.as_deref(), &mut checks);

    let mut notes: Vec<Note> = checks.join_all().await.into_iter().flatten().collect();
    if let Some(databases) = databases {
        databases.close().await;
    }
    notes.sort();
    notes
}

/// Tries to assume each handler's AWS role. A role that several handlers share is tried for each of
/// them, because the role's trust policy can depend on the tenant.
fn check_aws_roles(config: &Config, checks: &mut Checks) {
    let Some(sts) = brokers::sts() else { return };
    for handler in config.handlers.values() {
        let Some(arn) = &handler.grants.aws_role else { continue };
        let (sts, role) = (sts.clone(), AwsRole::new(arn, &handler.name));
        let problem = format!("can't assume {arn} for {}", handler.name);
        checks.spawn(async move {
            let error = sts.assume_role(&role).await.err()?;
            let kind = match error {
                StsError::Unavailable(_) => NoteKind::Unreachable,
                StsError::Denied(_) => NoteKind::Error,
            };
            Some(Note { kind, text: format!("{problem}: {error}") })
        });
    }
}

fn check_service_accounts(config: &Config, checks: &mut Checks) {
    let Some(iam) = brokers::google_iam() else { return };
    let handlers = config.handlers.values();
    let accounts: BTreeSet<_> =
        handlers.filter_map(|it| it.grants.google_service_account.clone()).collect();

    for account in accounts {
        let iam = iam.clone();
        checks.spawn(async move {
            let error = iam.generate_token(&account, &GoogleTokenKind::cloud()).await.err()?;
            let kind = match error {
                GoogleTokenError::Unavailable(_) => NoteKind::Unreachable,
                GoogleTokenError::Denied(_) | GoogleTokenError::Invalid(_) => NoteKind::Error,
            };
            Some(Note { kind, text: format!("can't impersonate {account}: {error}") })
        });
    }
}

/// The handlers that a subscription uses. A host opens no connections for the others.
fn subscribed_handlers(config: &Config) -> impl Iterator<Item = &HandlerConfig> {
    let names: BTreeSet<_> = config.subscriptions.iter().flat_map(|it| it.handlers()).collect();
    names.into_iter().filter_map(|name| config.handlers.get(name))
}

fn check_databases(
    config: &Config,
    databases: &dyn Databases,
    checks: &mut Checks,
) -> Vec<Arc<dyn Database>> {
    let mut pools = Vec::new();
    for handler in subscribed_handlers(config) {
        // Skip a URL that can't be read, because the check of the configuration has reported it.
        let database = handler.grants.database.as_ref().filter(|it| it.url.resolve().is_ok());
        let Some(database) = database else { continue };

        let pool = databases.open(DatabaseGrant {
            handler: handler.name.clone(),
            read_url: url_reader(&database.url),
            max_connections: 1,
            allow_store_server: database.allow_store_server,
            transactions: database.transactions,
            deadline: handler.limits.deadline,
        });
        checks.spawn(check_database(handler.name.clone(), database.url.clone(), pool.clone()));
        pools.push(pool);
    }
    pools
}

/// Returns the problem of a handler's database, if it has one. Doesn't check the table in which
/// `deduplicate` records handled messages. That check may create the table, and this command must
/// change nothing.
async fn check_database(handler: String, url: Secret, pool: Arc<dyn Database>) -> Option<Note> {
    let (kind, problem) = match timeout(DATABASE_TIMEOUT, pool.check(false)).await {
        Ok(Ok(())) => return None,
        Ok(Err(DatabaseUnavailable::Superuser(text) | DatabaseUnavailable::Refused(text))) => {
            (NoteKind::Error, text)
        }
        Ok(Err(DatabaseUnavailable::Other(text))) => {
            let is_denied = store::is_login_denied(&url).await;
            (if is_denied { NoteKind::Error } else { NoteKind::Unreachable }, text)
        }
        Err(_) => (NoteKind::Unreachable, "no answer in time".to_owned()),
    };
    Some(Note { kind, text: format!("the database of {handler}: {problem}") })
}

fn check_tcp_servers(config: &Config, databases: Option<&dyn Databases>, checks: &mut Checks) {
    let settings = NetworkSettings {
        admin_addresses: config.host.listen_addresses(),
        store_servers: databases.and_then(Databases::store_servers),
        ..NetworkSettings::default()
    };
    let network = Network::new(settings, |name| std::env::var(name).ok());

    for handler in subscribed_handlers(config) {
        let names_one_server = |rule: &&TcpRule| !rule.host.is_any() && !rule.host.is_wildcard();
        for rule in handler.grants.tcp.iter().filter(names_one_server) {
            let connector = network.connector(&handler.name, &HttpGrant::default());
            checks.spawn(check_tcp_server(handler.name.clone(), rule.clone(), connector));
        }
    }
}

async fn check_tcp_server(handler: String, rule: TcpRule, connector: Connector) -> Option<Note> {
    let error = connector.connect_tcp(&rule, &rule.host.to_string(), TCP_TIMEOUT).await.err()?;
    let (kind, problem) = match error {
        DialError::NotAllowed(Refusal::Private) => {
            (NoteKind::Error, "its address is private; add `private = true`".to_owned())
        }
        DialError::NotAllowed(_) => (
            NoteKind::Error,
            "no rule can allow the host's store, admin API, proxy or metadata service".to_owned(),
        ),
        other => (NoteKind::Unreachable, other.to_string()),
    };
    Some(Note { kind, text: format!("{handler} can't connect to {}: {problem}", rule.server()) })
}
