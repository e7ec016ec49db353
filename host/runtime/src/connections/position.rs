//! Says where a source will start, how many messages wait, and who else reads it.

use pumphouse_broker_common::{OpenError, Position, SourceConfig, StartingPoint};
use tokio::time::timeout;

use super::Connections;
use super::notes::{CheckTime, Note, NoteKind};
use super::open::OPEN_TIMEOUT;

impl Connections {
    /// Returns one line that says where the source will start, and notes about that position.
    /// Returns neither for an embedded queue, because only a host may open embedded queues.
    pub(super) async fn describe_position(
        &self,
        source: &SourceConfig,
    ) -> (Option<String>, Vec<Note>) {
        let endpoint = &source.endpoint;
        if endpoint.connection.is_embedded() {
            return (None, Vec::new());
        }

        let problem = match timeout(OPEN_TIMEOUT, self.read_position(source)).await {
            Ok(Ok((position, other_reader))) => {
                let mut notes =
                    Note::from_warnings(&position.warnings, endpoint, CheckTime::BeforeStart);
                notes.extend(other_reader.map(|it| warn_about_new_reader(source, &position, &it)));
                return (Some(describe(source, &position)), notes);
            }
            Ok(Err(error)) => error.to_string(),
            Err(_) => "no answer in time".to_owned(),
        };
        (None, vec![NoteKind::Unverified.with(format!("where {endpoint} starts: {problem}"))])
    }

    /// If the source's consumer group or subscription is new, also returns the name of another one
    /// that reads the same topic.
    async fn read_position(
        &self,
        source: &SourceConfig,
    ) -> Result<(Position, Option<String>), OpenError> {
        let connection = self.connect(&source.endpoint).await?;
        let mut position = connection.read_position(source).await?;
        if source.endpoint.broker().reports_depth {
            position.waiting = self.depth(source).await;
        }

        let other_reader = match position.start {
            StartingPoint::Unfinished => None,
            // Ignore a failure, because the permission to list the other readers is optional.
            StartingPoint::Earliest | StartingPoint::Latest => {
                connection.other_reader(source).await.ok().flatten()
            }
        };
        Ok((position, other_reader))
    }
}

fn describe(source: &SourceConfig, position: &Position) -> String {
    let start = match position.start {
        StartingPoint::Unfinished => "with the oldest unfinished message".to_owned(),
        StartingPoint::Earliest => {
            format!("with the oldest message, because {} is new", name(source))
        }
        // Only a running host reads the bookmark, which tells a lost group from a new one.
        StartingPoint::Latest if source.group.is_some() => format!(
            "after the existing messages, because {} is new (if it was lost, where a host last started it)",
            name(source)
        ),
        StartingPoint::Latest => {
            format!("after the existing messages, because {} is new", name(source))
        }
    };
    let waiting = position.waiting.map(|count| match count {
        1 => "1 message waits".to_owned(),
        _ => format!("{count} messages wait"),
    });
    let consumers = position.consumers.map(|count| match count {
        1 => "1 consumer is connected".to_owned(),
        _ => format!("{count} consumers are connected"),
    });
    Vec::from_iter([start].into_iter().chain(waiting).chain(consumers)).join("; ")
}

/// Warns that a new group or subscription reads a topic that already has a reader. The operator may
/// have meant the existing reader, and misspelt its name.
fn warn_about_new_reader(source: &SourceConfig, position: &Position, other: &str) -> Note {
    let effect = if position.start == StartingPoint::Earliest {
        "handles the messages again that it has finished"
    } else {
        "skips the messages that it hasn't finished"
    };
    NoteKind::Warning.with(source.endpoint.connection.prefix_problem(format!(
        "{} is new, but {other} reads the same topic; to take over from that one, use its name, or the host {effect}",
        name(source)
    )))
}

/// Such as `group billing`.
fn name(source: &SourceConfig) -> String {
    let name = source.group.as_ref().unwrap_or(&source.endpoint.short_name);
    format!("{} {name}", source.endpoint.broker().reader_noun)
}
