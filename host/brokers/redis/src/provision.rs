//! Creates and checks streams and groups, and finds the server's settings that can lose messages.

use std::collections::HashMap;

use pumphouse_broker_common::{
    Difference, ErrorKind, Position, Provision, ProvisionError, StartingPoint, Warning,
};
use redis::{Cmd, FromRedisValue, InfoDict, Value, cmd, from_redis_value_ref};

use crate::client::{CallError, Client, NO_CLUSTER};
use crate::scripts::{CREATE, DENIED};
use crate::settings::{DEAD_LETTER_GROUP, Role, Stream};
use crate::wire::Limits;

/// The oldest supported version. Before Redis 7, a group has no `entries-read` or `lag`, and
/// `XCLAIM` returns deleted entries.
const MIN_MAJOR_VERSION: u32 = 7;

/// The prefix of the names of the hosts' consumers, which `common.lua` defines.
const CONSUMER_PREFIX: &str = "pumphouse";
/// A consumer that has sent a command within this many milliseconds counts as connected.
const MAX_IDLE_MILLIS: u64 = 30_000;

const COMMANDS_TO_RECEIVE: [&str; 8] =
    ["XREADGROUP", "XREAD", "XPENDING", "XCLAIM", "XACK", "XRANGE", "XINFO", "XGROUP"];

/// A group that starts after this id gets every entry.
pub(crate) const BEFORE_ALL: &str = "0";
/// A group that starts after this id gets only later entries.
const LAST_ENTRY: &str = "$";

/// A row of `XINFO GROUPS` or `XINFO CONSUMERS`.
type Row = HashMap<String, Value>;

/// Sends the commands that provision one stream.
pub(crate) struct Admin<'a> {
    pub(crate) client: &'a Client,
    pub(crate) stream: &'a Stream,
}

impl Admin<'_> {
    /// Creates or checks the stream and its group, as `mode` says.
    pub(crate) async fn provision(&self, mode: Provision) -> Result<Vec<Warning>, ProvisionError> {
        self.provision_at(mode, None).await
    }

    /// Like `provision`, but a missing group starts after the id `bookmark`, if there is one.
    pub(crate) async fn provision_at(
        &self,
        mode: Provision,
        bookmark: Option<&str>,
    ) -> Result<Vec<Warning>, ProvisionError> {
        if mode == Provision::Assume {
            return Ok(Vec::new());
        }

        let mut warnings = self.check_server().await?;
        match self.find_missing().await? {
            Some(_) if mode == Provision::Create => {
                let start = if self.stream.starts_at_end() { LAST_ENTRY } else { BEFORE_ALL };
                self.create(self.stream.group(), bookmark.unwrap_or(start)).await?;
            }
            Some(missing) => ProvisionError::check_differences(&self.stream.name, vec![missing])?,
            None => {}
        }
        warnings.extend(self.check_expiry().await?);
        warnings.extend(self.check_permissions().await?);
        Ok(warnings)
    }

    /// Creates the stream and this group if they are missing. A new group gets the entries after
    /// the id `start`.
    pub(crate) async fn create(&self, group: &str, start: &str) -> Result<(), ProvisionError> {
        let mut script = CREATE.key(&self.stream.name);
        script.arg(group).arg(start);
        let reply = self.client.run::<bool>(&script, self.client.timeouts.admin).await;
        let stream = &self.stream.name;
        match reply.map_err(self.error_of("XGROUP CREATE"))? {
            false => {}
            true if group.is_empty() => tracing::info!(stream, "stream created"),
            true => tracing::info!(stream, group, after = start, "group created"),
        }
        Ok(())
    }

    /// The id up to which the source's group has finished all entries. `None` if the server doesn't
    /// tell.
    pub(crate) async fn last_finished_id(&self) -> Option<String> {
        let (name, group) = (&self.stream.name, self.stream.group());
        // Read the pending entries last, so that they include any that are delivered meanwhile.
        let rows: Vec<Row> = self.try_query(cmd("XINFO").arg("GROUPS").arg(name)).await.ok()?;
        let row = rows.iter().find(|row| column(row, "name").is_some_and(|it: String| it == group));
        let last_delivered = column(row?, "last-delivered-id")?;

        let (_, first_pending, _, _): (Value, Option<String>, Value, Value) =
            self.try_query(cmd("XPENDING").arg(name).arg(group)).await.ok()?;
        first_pending.map_or(Some(last_delivered), |id| id_before(&id))
    }

    /// Whether the stream exists. Fails if its name belongs to another type, such as a list.
    pub(crate) async fn has_stream(&self) -> Result<bool, ProvisionError> {
        let name = &self.stream.name;
        match self.query::<String>("TYPE", cmd("TYPE").arg(name)).await?.as_str() {
            "stream" => Ok(true),
            "none" => Ok(false),
            other => Err(self.unusable(format!("it is a {other}, not a stream: use another name"))),
        }
    }

    pub(crate) async fn find_missing(&self) -> Result<Option<Difference>, ProvisionError> {
        let (name, group) = (&self.stream.name, self.stream.group());
        if group.is_empty() {
            return Ok((!self.has_stream().await?).then(|| Difference::missing("stream", name)));
        }
        let has_group = self.list_groups().await?.iter().any(|it| it == group);
        Ok((!has_group).then(|| Difference::Missing(format!("group {group} of stream {name}"))))
    }

    async fn list_groups(&self) -> Result<Vec<String>, ProvisionError> {
        if !self.has_stream().await? {
            return Ok(Vec::new());
        }
        let rows: Vec<Row> =
            self.query("XINFO GROUPS", cmd("XINFO").arg("GROUPS").arg(&self.stream.name)).await?;
        Ok(rows.iter().filter_map(|row| column(row, "name")).collect())
    }

    /// Names another group that gets the stream's entries.
    pub(crate) async fn other_group(&self) -> Result<Option<String>, ProvisionError> {
        let mut groups = self.list_groups().await?.into_iter();
        let other = groups.find(|it| it != self.stream.group() && it != DEAD_LETTER_GROUP);
        Ok(other.map(|name| format!("group {name}")))
    }

    pub(crate) async fn read_position(&self) -> Result<Position, ProvisionError> {
        let (name, group) = (&self.stream.name, self.stream.group());
        if self.find_missing().await?.is_some() {
            let start = match self.stream.starts_at_end() {
                true => StartingPoint::Latest,
                false => StartingPoint::Earliest,
            };
            // Report the warnings about the server's settings here. `provision` normally returns
            // them, but when it only validates, a missing group makes it fail instead.
            return Ok(Position {
                start,
                warnings: self.check_server().await?,
                ..Position::default()
            });
        }

        let consumers: Vec<Row> = self
            .query("XINFO CONSUMERS", cmd("XINFO").arg("CONSUMERS").arg(name).arg(group))
            .await?;
        let is_connected =
            |row: &&Row| column(row, "idle").is_some_and(|idle: u64| idle < MAX_IDLE_MILLIS);
        let mut connected =
            consumers.iter().filter(is_connected).filter_map(|row| column(row, "name"));
        let warning = connected.find(|name: &String| !name.starts_with(CONSUMER_PREFIX)).map(|other| {
            Warning::Setting(format!(
                "consumer {other} has read group {group} in the last 30 seconds, and could take messages that the host has deferred: stop it if it still runs"
            ))
        });
        Ok(Position { warnings: Vec::from_iter(warning), ..Position::default() })
    }

    /// Checks that the server is supported, and warns about settings that can lose messages. Uses
    /// `INFO` where possible, because hosted servers hide `CONFIG`.
    async fn check_server(&self) -> Result<Vec<Warning>, ProvisionError> {
        let info: InfoDict = match self.try_query(&cmd("INFO")).await {
            Ok(info) => info,
            Err(error) if is_hidden(&error) => {
                return Ok(vec![Warning::Unverified(
                    "whether the server keeps its streams after a restart or when it is full: allow INFO".into(),
                )]);
            }
            Err(error) => return Err(self.error_of("INFO")(error)),
        };
        let setting = |name| info.get::<String>(name).unwrap_or_default();

        // Valkey has another name for the mode.
        let mode = setting("redis_mode") + &setting("server_mode");
        if mode == "sentinel" || (mode == "cluster" && self.has_several_shards().await) {
            return Err(self.unusable(NO_CLUSTER.to_owned()));
        }
        let version = setting("redis_version");
        let major = version.split('.').next().and_then(|major| major.parse::<u32>().ok());
        if major.is_some_and(|major| major < MIN_MAJOR_VERSION) {
            return Err(self.unusable(format!(
                "the server is Redis {version}: use version {MIN_MAJOR_VERSION} or later, or Valkey"
            )));
        }
        if setting("role") == "slave" {
            let error = CallError::unavailable("the server is a replica: use the primary's URL");
            return Err(self.error_of("INFO")(error));
        }

        let mut warnings = Vec::new();
        if setting("aof_enabled") == "0" {
            warnings.push(
                "the server has no append-only file, so a restart loses all messages since its last snapshot: set `appendonly yes`, or, if your service has no such setting, add a replica with automatic failover".to_owned(),
            );
        }
        let policy = setting("maxmemory_policy");
        if policy.starts_with("allkeys") && setting("maxmemory") != "0" {
            warnings.push(format!(
                "the server deletes whole streams when it is full, because its `maxmemory-policy` is {policy}: set it to noeviction"
            ));
        }
        warnings.extend(self.check_request_limits().await);
        Ok(warnings.into_iter().map(Warning::Setting).collect())
    }

    /// False if the server doesn't tell. A key of another shard then fails with the same advice.
    async fn has_several_shards(&self) -> bool {
        let info = self.try_query::<InfoDict>(cmd("CLUSTER").arg("INFO")).await;
        info.is_ok_and(|info| info.get::<u32>("cluster_size").is_some_and(|shards| shards > 1))
    }

    /// Warns if the server's limits on the size of a request are below our largest message. The
    /// server closes the connection after a larger request, which looks like an outage. The default
    /// limits are high enough, so there is no warning if `CONFIG` is hidden.
    async fn check_request_limits(&self) -> Vec<String> {
        let mut command = cmd("CONFIG");
        command.arg("GET").arg("proto-max-bulk-len").arg("client-query-buffer-limit");
        let limits: Vec<(String, usize)> = self.try_query(&command).await.unwrap_or_default();

        let needed = Limits::DEAD_LETTERS.bytes;
        let too_low = limits.into_iter().filter(|(_, limit)| *limit <= needed);
        let describe = |(name, limit)| {
            format!(
                "the server's `{name}` is {limit} bytes, so a larger message would stop its subscription: raise it above {needed}"
            )
        };
        too_low.map(describe).collect()
    }

    async fn check_expiry(&self) -> Result<Option<Warning>, ProvisionError> {
        let name = &self.stream.name;
        let millis: i64 = self.query("PTTL", cmd("PTTL").arg(name)).await?;
        let text = format!("stream {name} will expire with all its messages: run `PERSIST {name}`");
        Ok((millis >= 0).then_some(Warning::Setting(text)))
    }

    async fn check_permissions(&self) -> Result<Option<Warning>, ProvisionError> {
        let name = &self.stream.name;
        let denied = match self.stream.role {
            Role::Source { .. } => self.find_denied(&COMMANDS_TO_RECEIVE).await?,
            Role::DeadLetters | Role::Publishing => self.find_denied(&["XADD"]).await?,
        };
        if let Some(denied) = denied {
            let text = format!(
                "the user may not run {denied} on stream {name}: allow it with ACL SETUSER"
            );
            return Ok(Some(Warning::Denied(text)));
        }
        if self.stream.role != Role::DeadLetters {
            return Ok(None);
        }

        let denied = self.find_denied(&[&COMMANDS_TO_RECEIVE[..], &["XDEL"]].concat()).await?;
        Ok(denied.map(|denied| {
            Warning::Setting(format!(
                "dead letters can't be listed or redriven, because the user may not run {denied} on stream {name}"
            ))
        }))
    }

    /// Lists those of the commands that the user may not run. `None` if it may run all.
    async fn find_denied(&self, commands: &[&str]) -> Result<Option<String>, ProvisionError> {
        let mut script = DENIED.key(&self.stream.name);
        script.arg(self.stream.group()).arg(commands);
        let denied = self.client.run(&script, self.client.timeouts.admin).await;
        let denied: Vec<String> = denied.map_err(self.error_of("EVALSHA"))?;
        Ok((!denied.is_empty()).then(|| denied.join(", ")))
    }

    async fn query<T: FromRedisValue>(
        &self,
        name: &'static str,
        command: &Cmd,
    ) -> Result<T, ProvisionError> {
        self.try_query(command).await.map_err(self.error_of(name))
    }

    async fn try_query<T: FromRedisValue>(&self, command: &Cmd) -> Result<T, CallError> {
        self.client.query(command, self.client.timeouts.admin).await
    }

    fn error_of(&self, command: &'static str) -> impl Fn(CallError) -> ProvisionError {
        move |error| error.into_provision_error(&self.stream.name, command)
    }

    fn unusable(&self, problem: String) -> ProvisionError {
        let differences = vec![Difference::Other(problem)];
        ProvisionError::Differs { resource: self.stream.name.clone(), differences }
    }
}

/// Whether the server doesn't have the command, or denies it to a user who has signed in.
fn is_hidden(error: &CallError) -> bool {
    error.kind == ErrorKind::Refused || error.status.as_deref() == Some("NOPERM")
}

fn id_before(id: &str) -> Option<String> {
    let (millis, number) = id.split_once('-')?;
    let (millis, number): (u64, u64) = (millis.parse().ok()?, number.parse().ok()?);
    Some(match number.checked_sub(1) {
        Some(number) => format!("{millis}-{number}"),
        None => format!("{}-{}", millis.checked_sub(1)?, u64::MAX),
    })
}

fn column<T: FromRedisValue>(row: &Row, name: &str) -> Option<T> {
    from_redis_value_ref(row.get(name)?).ok()
}
