//! Groups the tests by what they need. `tests/README.md` describes the groups.

use std::sync::LazyLock;

use anyhow::{Result, ensure};

use crate::brokers::{self, Broker};
use crate::tools::{
    BROWSER, C, GO, GOOGLE, JAVASCRIPT, KAFKA, MOTO, NAMESPACES, OPENAPI, PGMQ_TOOLS, POSTGRES,
    PROMTOOL, PUBSUB, PYTHON, RABBITMQ, REDIS_AND_SMTP, ROCKETMQ, SQS, Tool, WAC,
};

/// The tests that need only Rust and a C compiler.
pub(crate) const QUICK: &str = "quick";
/// The tests that need the build with all default features (see `builds.rs`), but no tool.
pub(crate) const FEATURES: &str = "features";

#[derive(Debug, Clone, Copy)]
pub(crate) struct Group {
    pub(crate) name: &'static str,
    pub(crate) tools: &'static [&'static Tool],
}

impl Group {
    pub(crate) fn needs(&self, tool: &Tool) -> bool {
        self.tools.iter().any(|it| it.name == tool.name)
    }
}

/// The listed groups, and one for each broker that has its servers in its own folder.
pub(crate) static ALL: LazyLock<Vec<Group>> = LazyLock::new(|| {
    let to_group = |broker: &'static Broker| {
        let servers: &Tool = Box::leak(Box::new(Tool::servers_of(broker)));
        Group { name: broker.name, tools: vec![servers, &POSTGRES].leak() }
    };
    let brokers = brokers::ALL.iter().filter(|broker| !broker.servers.is_empty());
    LISTED.iter().copied().chain(brokers.map(to_group)).collect()
});

/// Most groups need PostgreSQL, for hosts that share a store and for handlers that use SQL.
const LISTED: &[Group] = &[
    Group { name: QUICK, tools: &[] },
    Group { name: "sqs", tools: &[&SQS, &MOTO, &POSTGRES] },
    Group { name: "pubsub", tools: &[&PUBSUB, &GOOGLE, &POSTGRES] },
    Group { name: "rocketmq", tools: &[&ROCKETMQ, &POSTGRES] },
    Group { name: "rabbitmq", tools: &[&RABBITMQ, &POSTGRES] },
    Group { name: "kafka", tools: &[&KAFKA, &POSTGRES, &REDIS_AND_SMTP] },
    Group { name: "pgmq", tools: &[&POSTGRES, &PGMQ_TOOLS] },
    Group { name: "postgres", tools: &[&POSTGRES] },
    Group { name: "python", tools: &[&PYTHON, &MOTO, &POSTGRES, &REDIS_AND_SMTP] },
    Group { name: "javascript", tools: &[&JAVASCRIPT, &MOTO, &POSTGRES, &REDIS_AND_SMTP] },
    Group { name: "go", tools: &[&GO, &C, &POSTGRES, &REDIS_AND_SMTP] },
    Group { name: "c", tools: &[&C, &POSTGRES, &REDIS_AND_SMTP] },
    Group { name: "rust", tools: &[&REDIS_AND_SMTP, &WAC] },
    Group { name: "browser", tools: &[&BROWSER, &POSTGRES] },
    Group { name: "openapi", tools: &[&OPENAPI] },
    Group { name: "prometheus", tools: &[&PROMTOOL] },
    Group { name: "namespaces", tools: &[&NAMESPACES, &SQS] },
    Group { name: "bench", tools: &[&SQS, &POSTGRES] },
    Group { name: FEATURES, tools: &[] },
    Group { name: "lint", tools: &[] },
];

/// Reads the arguments of `cargo xtask test`.
pub(crate) fn select(arguments: &[&str]) -> Result<Vec<&'static Group>> {
    let arguments = if arguments.is_empty() { &[QUICK] } else { arguments };
    let unknown = arguments.iter().filter(|word| **word != "--all" && find(word).is_none());
    let unknown = Vec::from_iter(unknown.map(|word| format!("{word:?}")));
    ensure!(
        unknown.is_empty(),
        "unknown group {}; expected --all, or one or more of {}",
        unknown.join(", "),
        names(ALL.iter()).join(", ")
    );

    let wants_all = arguments.contains(&"--all");
    Ok(ALL.iter().filter(|group| wants_all || arguments.contains(&group.name)).collect())
}

pub(crate) fn tools(groups: &[&Group]) -> Vec<&'static Tool> {
    groups.iter().flat_map(|group| group.tools).copied().collect()
}

pub(crate) fn names<'a>(groups: impl IntoIterator<Item = &'a Group>) -> Vec<&'static str> {
    groups.into_iter().map(|group| group.name).collect()
}

/// Returns the first of the words that is a group's name.
pub(crate) fn first_in<'a>(mut words: impl Iterator<Item = &'a str>) -> Option<&'static str> {
    words.find_map(find).map(|group| group.name)
}

fn find(name: &str) -> Option<&'static Group> {
    ALL.iter().find(|group| group.name == name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_group_needs_no_tool() {
        let groups = select(&[]).unwrap();
        assert!(matches!(groups[..], [Group { name: QUICK, tools: [] }]), "{groups:?}");
    }

    #[test]
    fn the_error_names_every_unknown_group_and_the_known_ones() {
        let error = select(&["kafak", "sqs", "--al"]).unwrap_err().to_string();
        assert!(error.starts_with(r#"unknown group "kafak", "--al"; "#), "{error}");
        assert!(error.contains("kafka"), "{error}");
    }

    #[test]
    fn the_readme_describes_every_listed_group() {
        let readme = include_str!("../../tests/README.md");
        for name in names(LISTED) {
            assert!(readme.contains(&format!("`{name}`")), "tests/README.md doesn't name {name}");
        }
    }
}
