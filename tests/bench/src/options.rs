//! The command line.

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Options {
    /// Empty for all groups.
    groups: Vec<String>,
    pub(crate) quick: bool,
    pub(crate) write: bool,
}

impl Options {
    /// Returns `None` if an argument is neither an option nor one of the groups.
    pub(crate) fn parse(arguments: impl Iterator<Item = String>, groups: &[&str]) -> Option<Self> {
        let mut options = Self::default();
        for argument in arguments {
            match argument.as_str() {
                "--quick" => options.quick = true,
                "--write" => options.write = true,
                name if groups.contains(&name) => options.groups.push(name.to_owned()),
                _ => return None,
            }
        }
        Some(options)
    }

    pub(crate) fn includes(&self, group: &str) -> bool {
        self.groups.is_empty() || self.groups.iter().any(|name| name == group)
    }

    /// Reduces the amount of work for `--quick`, to at least 1.
    pub(crate) fn scaled(&self, work: usize) -> usize {
        if self.quick { work.div_ceil(10) } else { work }
    }

    /// Returns `quick` with `--quick`, and otherwise `full`. Use it if even a tenth of the work is
    /// too slow for CI, which runs `--quick` without optimization.
    pub(crate) fn choose(&self, full: usize, quick: usize) -> usize {
        if self.quick { quick } else { full }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(arguments: &[&str]) -> Option<Options> {
        Options::parse(arguments.iter().map(|argument| (*argument).to_owned()), &["sqs", "kafka"])
    }

    #[test]
    fn a_name_selects_one_group() {
        assert!(parse(&["sqs"]).unwrap().includes("sqs"));
        assert!(!parse(&["sqs"]).unwrap().includes("kafka"));
        assert!(parse(&["--quick"]).unwrap().includes("kafka"));
    }

    #[test]
    fn invalid_arguments_are_refused() {
        for arguments in [&["sns"], &["--fast"]] {
            assert_eq!(parse(arguments), None, "{arguments:?}");
        }
    }
}
