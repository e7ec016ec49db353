//! The table `[database]` of a case: the rows that it prepares, and those that it expects.

use std::collections::{BTreeMap, BTreeSet};

use pumphouse_contract::ports::QueryResult;
use pumphouse_reader::parser::string;
use pumphouse_reader::{Code, Parser, Problem, Table};
use toml_span::Value;
use toml_span::value::ValueInner;

use super::{diff, json};
use crate::local::Statements;

// The numbers (OIDs) of PostgreSQL's types.
const BOOLEAN: u32 = 16;
const JSON: [u32; 2] = [114, 3802];
const NUMERIC: u32 = 1700;

/// The values by column, without those that are `NULL`.
type Row = BTreeMap<String, String>;

#[derive(Default)]
pub(super) struct DatabaseCase {
    pub(super) statements: Statements,
    /// The rows for each of the statements' queries.
    expected: Vec<Vec<Row>>,
}

impl DatabaseCase {
    /// `has_only_acks` says what the case expects of its messages.
    pub(super) fn read(table: &Table<'_>, has_only_acks: bool) -> Self {
        let sql = || string("SQL", |text| Ok(text.to_owned()));
        let script = table.optional("prepare", sql()).unwrap_or_default();
        let mut case = Self::default();
        case.statements.before = pumphouse_sandbox::split_script(&script).map(Into::into).collect();

        table.table_list("expect", |table| {
            case.statements.after.extend(table.required("query", sql()));
            case.expected.extend(table.required("rows", rows()));
        });
        if !case.expected.is_empty() && !has_only_acks {
            let why = "this key needs the outcome \"ack\", because other outcomes change no rows";
            table.key_error("expect", Problem::new(Code::Contradiction, why));
        }
        case
    }

    pub(super) fn is_used(&self) -> bool {
        !self.statements.before.is_empty() || !self.statements.after.is_empty()
    }

    pub(super) fn differences(&self, results: &[QueryResult]) -> Vec<String> {
        let all = self.statements.after.iter().zip(&self.expected).zip(results);
        let describe = |((query, expected), actual): ((&String, &Vec<Row>), &QueryResult)| {
            Some(format!("`{}` {}", query.trim(), compare(expected, actual)?))
        };
        all.filter_map(describe).collect()
    }
}

fn rows() -> Parser<Vec<Row>> {
    Parser::new("a list such as [{ id = 1, total = \"2.50\" }]", |value| {
        let wrong_type = || Problem::new(Code::WrongType, "expected a table for each row");
        let read_row = |row: &Value<'_>| {
            let cells = row.as_table().ok_or_else(wrong_type)?.iter();
            cells.map(|(column, cell)| Ok((column.name.to_string(), read_cell(cell)?))).collect()
        };
        value.as_array().ok_or_else(wrong_type)?.iter().map(read_row).collect()
    })
}

fn read_cell(value: &Value<'_>) -> Result<String, Problem> {
    match value.as_ref() {
        ValueInner::String(text) => Ok(text.to_string()),
        ValueInner::Integer(number) => Ok(number.to_string()),
        ValueInner::Boolean(flag) => Ok(flag.to_string()),
        _ => Err(Problem::new(Code::WrongType, "put this value in quotes, such as \"2.50\"")),
    }
}

/// The order of the rows doesn't count, because SQL promises none without `ORDER BY`.
fn compare(expected: &[Row], actual: &QueryResult) -> Option<String> {
    let names = Vec::from_iter(actual.columns.iter().map(|column| column.name.clone()));
    if BTreeSet::from_iter(&names).len() < names.len() {
        return Some("returns two columns with the same name; rename one with AS".to_owned());
    }
    let to_row = |values: &Vec<Option<String>>| {
        let cells = names.iter().cloned().zip(values);
        Row::from_iter(cells.filter_map(|(name, value)| Some((name, value.clone()?))))
    };

    let format_cell = |(name, value): (&String, &String)| {
        let column = actual.columns.iter().find(|column| column.name == *name);
        format!("{name} = {:?}", normalize(value, column.map_or(0, |column| column.type_oid)))
    };
    let format_rows = |rows: &[Row]| {
        let format_row = |row: &Row| Vec::from_iter(row.iter().map(format_cell)).join(", ");
        let mut lines =
            Vec::from_iter(rows.iter().map(|row| format!("{{ {} }}\n", format_row(row))));
        lines.sort();
        lines.concat()
    };
    let rows = Vec::from_iter(actual.rows.iter().map(to_row));
    let diff = diff::of_lines(&format_rows(expected), &format_rows(&rows))?;
    Some(format!("returns other rows (- expected, + actual)\n{diff}"))
}

/// Gives equal values the same text.
fn normalize(value: &str, type_oid: u32) -> String {
    match (type_oid, value) {
        (BOOLEAN, "t") => "true".to_owned(),
        (BOOLEAN, "f") => "false".to_owned(),
        (NUMERIC, _) if value.contains('.') => {
            value.trim_end_matches('0').trim_end_matches('.').to_owned()
        }
        _ if JSON.contains(&type_oid) => match json::normalize(value.as_bytes()) {
            Some(json) => json.lines().map(str::trim).collect(),
            None => value.to_owned(),
        },
        _ => value.to_owned(),
    }
}
