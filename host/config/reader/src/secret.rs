//! References to secrets. The configuration never contains their values.

use std::io::Read;
use std::path::{Path, PathBuf};

use pumphouse_contract::text;
use toml_span::Value;

use crate::diagnostics::{Code, Problem};
use crate::parser::{Parser, resolve_path, wrong_type};

const MAX_SECRET_BYTES: u64 = 64 * 1024;
/// A shorter token could be guessed.
const MIN_TOKEN_LEN: usize = 16;
/// A longer token might not fit into the headers of a request.
const MAX_TOKEN_LEN: usize = 4096;
const SYNTAX: &str = r#"`{ env = "NAME" }` or `{ file = "PATH" }`"#;

/// Where a secret is stored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Secret {
    /// In this environment variable.
    Env(String),
    /// In this file. Line breaks at its end are ignored.
    File(PathBuf),
}

/// A secret can't be read.
#[derive(Debug, thiserror::Error)]
pub enum SecretError {
    /// The environment variable isn't set, is empty or isn't UTF-8.
    #[error("environment variable {0} is not set")]
    Env(String),
    /// The file can't be read, or isn't text.
    #[error("secret file {path} can't be read")]
    File {
        /// The path of the file.
        path: PathBuf,
        /// The cause.
        source: std::io::Error,
    },
    /// The file is empty or too long.
    #[error("secret file {0} must contain a text of 1 byte to 64 KiB")]
    Content(PathBuf),
    /// The secret is used as a token, and isn't a valid one.
    #[error(
        "the token in {0} must have {MIN_TOKEN_LEN} to {MAX_TOKEN_LEN} ASCII characters without \
         spaces; create one with `openssl rand -hex 32`"
    )]
    Token(String),
}

impl Secret {
    /// Parses the value of a key. Relative paths start at `directory`.
    pub fn parser(directory: PathBuf) -> Parser<Self> {
        Parser::new(SYNTAX, move |value| {
            parse_reference(value, &directory).map_err(Problem::redact)
        })
    }

    /// Reads the secret. May read a file, so don't call it from async code.
    ///
    /// # Errors
    /// The variable or the file doesn't exist, or doesn't contain a valid secret.
    pub fn resolve(&self) -> Result<String, SecretError> {
        match self {
            // A variable that was filled from a file has that file's byte order mark.
            Self::Env(name) => std::env::var(name)
                .ok()
                .and_then(|value| text::read(value.as_bytes()).ok())
                .filter(|value| !value.is_empty())
                .ok_or_else(|| SecretError::Env(name.clone())),
            Self::File(path) => read_secret(path),
        }
    }

    /// Reads the secret as a bearer token, without the white space around it.
    ///
    /// # Errors
    /// Those of [`resolve`](Self::resolve). Also, the token is too short or can't be sent in a
    /// header.
    pub fn resolve_token(&self) -> Result<String, SecretError> {
        let token = self.resolve()?.trim().to_owned();
        let has_valid_length = (MIN_TOKEN_LEN..=MAX_TOKEN_LEN).contains(&token.len());
        if has_valid_length && token.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Ok(token);
        }
        Err(SecretError::Token(match self {
            Self::Env(name) => name.clone(),
            Self::File(path) => path.display().to_string(),
        }))
    }
}

fn parse_reference(value: &Value<'_>, directory: &Path) -> Result<Secret, Problem> {
    if value.as_str().is_some() {
        let message =
            "this file must not contain secrets; name an environment variable or a file instead";
        return Err(Problem::new(Code::LiteralSecret, message));
    }
    let table = value.as_table().ok_or_else(|| wrong_type("a reference to a secret", value))?;
    let get = |key: &str| table.get(key).and_then(Value::as_str).filter(|text| !text.is_empty());
    match (table.len(), get("env"), get("file")) {
        (1, Some(name), _) if !name.contains(['=', '\0']) => Ok(Secret::Env(name.to_owned())),
        (1, _, Some(path)) => {
            resolve_path(directory, path).map(Secret::File).map_err(Problem::wrong_value)
        }
        _ => Err(Problem::wrong_value("invalid reference to a secret")),
    }
}

fn read_secret(path: &Path) -> Result<String, SecretError> {
    let to_error = |source| SecretError::File { path: path.to_owned(), source };
    // Refuse a pipe: opening it would wait for a writer, and the host must be able to read the
    // secret again later, to notice when it is rotated.
    if !std::fs::metadata(path).map_err(to_error)?.is_file() {
        return Err(to_error(std::io::Error::other("not a regular file")));
    }
    let file = std::fs::File::open(path).map_err(to_error)?;
    let mut bytes = Vec::new();
    file.take(MAX_SECRET_BYTES + 1).read_to_end(&mut bytes).map_err(to_error)?;

    if bytes.len() as u64 > MAX_SECRET_BYTES {
        return Err(SecretError::Content(path.to_owned()));
    }
    match text::read(&*bytes).map_err(to_error)?.trim_end_matches(['\r', '\n']) {
        "" => Err(SecretError::Content(path.to_owned())),
        text => Ok(text.to_owned()),
    }
}

/// A setting that may be a secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Setting {
    /// The value itself.
    Text(String),
    /// A reference to the value.
    Secret(Secret),
}

impl Setting {
    /// Parses the value of a key. Relative paths start at `directory`.
    pub fn parser(directory: PathBuf) -> Parser<Self> {
        let secret = Secret::parser(directory);
        Parser::new(format!("text, or {SYNTAX}"), move |value| match value.as_str() {
            Some(text) => Ok(Self::Text(text.to_owned())),
            None if value.as_table().is_some() => secret.parse(value).map(Self::Secret),
            None => Err(wrong_type("a string", value)),
        })
    }

    /// Reads the value. May read a file, so don't call it from async code.
    ///
    /// # Errors
    /// The setting refers to a secret that can't be read.
    pub fn resolve(&self) -> Result<String, SecretError> {
        match self {
            Self::Text(text) => Ok(text.clone()),
            Self::Secret(secret) => secret.resolve(),
        }
    }
}
