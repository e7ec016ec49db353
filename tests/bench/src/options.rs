pub(crate) const USAGE: &str =
    "usage: pumphouse-bench [sandbox|fairness|compile|summary|many|pump|sqs|pubsub|rocketmq|pgmq|rabbitmq|kafka|store|deploy|effects] [OPTION...]

  Without a name, it runs all groups except `many`, which takes minutes and gigabytes.

  --quick    do a tenth of the work or less: shows that it runs, not how fast
  --json     print JSON instead of a table
  --strict   exit with 1 if a target is missed
  --write    only for `store`, `deploy` and `effects`: replace the table in docs/results/benchmarks.md
";

/// A group of benchmarks that run together.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Group {
    Sandbox,
    Fairness,
    Compile,
    Summary,
    Many,
    Pump,
    Sqs,
    Pubsub,
    Rocketmq,
    Pgmq,
    Rabbitmq,
    Kafka,
    Store,
    Deploy,
    Effects,
}

impl Group {
    const ALL: [Self; 15] = [
        Self::Sandbox,
        Self::Fairness,
        Self::Compile,
        Self::Summary,
        Self::Many,
        Self::Pump,
        Self::Sqs,
        Self::Pubsub,
        Self::Rocketmq,
        Self::Pgmq,
        Self::Rabbitmq,
        Self::Kafka,
        Self::Store,
        Self::Deploy,
        Self::Effects,
    ];

    fn name(self) -> &'static str {
        match self {
            Self::Sandbox => "sandbox",
            Self::Fairness => "fairness",
            Self::Compile => "compile",
            Self::Summary => "summary",
            Self::Many => "many",
            Self::Pump => "pump",
            Self::Sqs => "sqs",
            Self::Pubsub => "pubsub",
            Self::Rocketmq => "rocketmq",
            Self::Pgmq => "pgmq",
            Self::Rabbitmq => "rabbitmq",
            Self::Kafka => "kafka",
            Self::Store => "store",
            Self::Deploy => "deploy",
            Self::Effects => "effects",
        }
    }

    /// The heading of the table that `--write` replaces, if the group has one.
    pub(crate) fn heading(self) -> Option<&'static str> {
        match self {
            Self::Store => Some(crate::store::HEADING),
            Self::Deploy => Some(crate::deploy::HEADING),
            Self::Effects => Some(crate::effects::HEADING),
            _ => None,
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Options {
    only: Option<Group>,
    pub(crate) quick: bool,
    pub(crate) json: bool,
    pub(crate) strict: bool,
    pub(crate) write: bool,
}

impl Options {
    /// Returns `None` if an argument is invalid.
    pub(crate) fn parse(arguments: impl Iterator<Item = String>) -> Option<Self> {
        let mut options = Self::default();
        for argument in arguments {
            match argument.as_str() {
                "--quick" => options.quick = true,
                "--json" => options.json = true,
                "--strict" => options.strict = true,
                "--write" => options.write = true,
                name if options.only.is_none() => {
                    options.only = Some(Group::ALL.into_iter().find(|group| group.name() == name)?);
                }
                _ => return None,
            }
        }
        (!options.write || options.only.and_then(Group::heading).is_some()).then_some(options)
    }

    pub(crate) fn groups(&self) -> Vec<Group> {
        let all = || Group::ALL.into_iter().filter(|group| *group != Group::Many).collect();
        self.only.map_or_else(all, |only| vec![only])
    }

    /// Reduces the amount of work for `--quick`, to at least 1.
    pub(crate) fn scaled(&self, work: usize) -> usize {
        if self.quick { work.div_ceil(10) } else { work }
    }

    /// Chooses the amount of work if a tenth is too much. CI runs `--quick` without optimization.
    pub(crate) fn choose(&self, full: usize, quick: usize) -> usize {
        if self.quick { quick } else { full }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(arguments: &[&str]) -> Option<Options> {
        Options::parse(arguments.iter().map(|argument| (*argument).to_owned()))
    }

    #[test]
    fn a_name_selects_one_group() {
        assert_eq!(parse(&["pump"]).map(|o| o.groups()), Some(vec![Group::Pump]));
        assert_eq!(parse(&["--json"]).map(|o| o.groups().len()), Some(14));
        assert_eq!(parse(&["many"]).map(|o| o.groups()), Some(vec![Group::Many]));
    }

    #[test]
    fn invalid_arguments_are_refused() {
        for arguments in [&["pumps"][..], &["pump", "sqs"], &["--fast"], &["pump", "--write"]] {
            assert_eq!(parse(arguments), None, "{arguments:?}");
        }
    }
}
