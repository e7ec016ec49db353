//! Uses files and environment variables through Rust's standard library.
//!
//! Each line of the message is a command. The handler rejects with one line of results for each.

use std::io::{self, Read, Seek, SeekFrom, Write};
use std::{env, fs};

use pumphouse_sdk::{Failure, Message, Outcome};

pumphouse_sdk::handler!(handle);

fn handle(message: Message) -> Result<Outcome, Failure> {
    let results = message.body_str()?.lines().map(|line| {
        let words: Vec<_> = line.split_whitespace().collect();
        run(&words).unwrap_or_else(|error| format!("{:?}", error.kind()))
    });
    Ok(Outcome::unacceptable(results.collect::<Vec<_>>().join("\n")))
}

fn run(command: &[&str]) -> io::Result<String> {
    let ok = |()| "ok".to_owned();
    match *command {
        ["variables"] => {
            let variables = env::vars().map(|(name, value)| format!("{name}={value}"));
            Ok(variables.collect::<Vec<_>>().join(" "))
        }
        ["read", path] => fs::read_to_string(path),
        ["read", path, offset] => {
            let mut file = fs::File::open(path)?;
            file.seek(SeekFrom::Start(offset.parse().map_err(io::Error::other)?))?;
            let mut text = String::new();
            file.read_to_string(&mut text)?;
            Ok(text)
        }
        ["size", path] => Ok(fs::metadata(path)?.len().to_string()),
        ["list", path] => {
            let names =
                fs::read_dir(path)?.map(|entry| Ok(entry?.file_name().display().to_string()));
            Ok(names.collect::<io::Result<Vec<_>>>()?.join(" "))
        }
        ["write", path, text] => fs::write(path, text).map(ok),
        ["append", path, text] => {
            fs::File::options().append(true).open(path)?.write_all(text.as_bytes()).map(ok)
        }
        ["fill", path, mebibytes] => {
            let bytes = mebibytes.parse::<u64>().map_err(io::Error::other)? << 20;
            io::copy(&mut io::repeat(b'x').take(bytes), &mut fs::File::create(path)?)
                .map(drop)
                .map(ok)
        }
        ["copy", from, to] => fs::copy(from, to).map(drop).map(ok),
        ["rename", from, to] => fs::rename(from, to).map(ok),
        ["link", from, to] => fs::hard_link(from, to).map(ok),
        ["remove", path] => fs::remove_file(path).map(ok),
        ["create-all", path] => fs::create_dir_all(path).map(ok),
        ["remove-all", path] => fs::remove_dir_all(path).map(ok),
        _ => Err(io::ErrorKind::InvalidInput.into()),
    }
}
