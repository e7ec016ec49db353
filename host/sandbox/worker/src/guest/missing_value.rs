//! A setting or a secret that a guest asked for and didn't get.

/// A missing setting or secret, with its name.
pub(crate) enum MissingValue {
    Setting(String),
    Secret(String),
}

impl MissingValue {
    pub(crate) fn name(&self) -> &str {
        let (Self::Setting(name) | Self::Secret(name)) = self;
        name
    }

    /// The line of the configuration that grants the value.
    pub(crate) fn grant(&self) -> String {
        let key = toml_key(self.name());
        match self {
            Self::Setting(_) => format!("grants.settings.{key} = \"value\""),
            Self::Secret(_) => format!("grants.secrets.{key} = {{ env = \"VARIABLE\" }}"),
        }
    }

    /// The command with which a tenant sets the value.
    pub(crate) fn command(&self) -> String {
        match self {
            Self::Setting(name) => format!("pumphouse settings set {name} VALUE"),
            Self::Secret(name) => format!("pumphouse secrets set {name}"),
        }
    }
}

/// Quotes a name if the configuration file requires it.
fn toml_key(name: &str) -> String {
    let is_bare = name.bytes().all(|c| c.is_ascii_alphanumeric() || c == b'_' || c == b'-');
    if is_bare { name.to_owned() } else { format!("\"{name}\"") }
}
