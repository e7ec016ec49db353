//! The arguments of the commands that work on a handler project.

use std::path::PathBuf;

use clap::{Args, ValueEnum};

use super::DatabaseOption;

#[derive(Debug, Args)]
pub(crate) struct New {
    /// Name of the project and its folder
    pub(crate) name: String,
    /// The handler's language
    #[arg(long, value_enum, default_value_t = Language::Rust)]
    pub(crate) lang: Language,
    #[arg(from_global)]
    pub(crate) folder: Option<PathBuf>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Language {
    Rust,
    Js,
    Ts,
    Python,
    C,
    Go,
    /// Only the interface, for any toolchain that builds components
    Wit,
}

#[derive(Debug, Args)]
pub(crate) struct Dev {
    /// The handler whose grants and limits apply, if pumphouse.toml has several
    #[arg(long, value_name = "[TENANT/]NAME")]
    pub(crate) handler: Option<String>,
    /// The port on 127.0.0.1 that takes messages over HTTP [default: 9190, or any free one]
    #[arg(long)]
    pub(crate) port: Option<u16>,
    #[command(flatten)]
    pub(crate) database: DatabaseOption,
}

#[derive(Debug, Default, Args)]
#[command(after_help = "\
A build can run code of the project and its dependencies, as your user and outside the sandbox.
Build only projects that you trust.")]
pub(crate) struct Build {
    /// MODULE.FUNCTION, a folder in Go, or a Cloud Run function's name; saved in pumphouse.toml unless you give --output
    #[arg(long)]
    pub(crate) entry: Option<String>,
    /// Where to write the component [default: the folder's name with `.wasm`]
    #[arg(long, short, value_name = "FILE")]
    pub(crate) output: Option<PathBuf>,
}

#[derive(Debug, Args)]
#[command(after_help = "\
Each .toml file in the project's folder `test-cases` is a case:

  [message]
  body = '{\"quantity\": 2}'

  [expect]
  outcome = \"ack\"    # or defer, reject, fault

  [[expect.published]]    # optional, like all that follows
  destination = \"shipping\"
  body = '{\"parcels\": 1}'

  [secrets]          # or [settings]
  token = \"test-token\"

  [[http]]
  url = \"https://api.example.com/price\"
  response.body = '{\"cents\": 250}'

  [database]         # needs --database
  prepare = \"INSERT INTO stock VALUES ('mug', 5)\"

  [[database.expect]]
  query = \"SELECT item, count FROM stock\"
  rows = [{ item = \"mug\", count = 3 }]")]
pub(crate) struct Test {
    /// Run only the cases that have this text in their name
    #[arg(value_name = "NAME")]
    pub(crate) filter: Option<String>,
    /// Also write the results to this file, as JUnit XML
    #[arg(long, value_name = "FILE")]
    pub(crate) junit: Option<PathBuf>,
    /// Test this component instead of building the project
    #[arg(long, value_name = "FILE")]
    pub(crate) component: Option<PathBuf>,
    /// The handler whose grants and limits apply, if pumphouse.toml has several
    #[arg(long, value_name = "[TENANT/]NAME")]
    pub(crate) handler: Option<String>,
    #[command(flatten)]
    pub(crate) database: DatabaseOption,
    /// Let the handler connect to a test server, in place of one in `grants.tcp`; can be repeated
    #[arg(long = "server", value_name = "[GRANTED=]HOST:PORT")]
    pub(crate) servers: Vec<String>,
}

#[derive(Debug, Args)]
pub(crate) struct Wrap {
    /// The module; `-` reads standard input
    pub(crate) module: PathBuf,
    /// Where to write the component
    #[arg(long, short, value_name = "FILE")]
    pub(crate) output: PathBuf,
}
