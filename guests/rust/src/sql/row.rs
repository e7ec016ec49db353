//! A row of a result.

use std::sync::Arc;

use super::error::{INVALID_VALUE, UNKNOWN_COLUMN};
use super::{Error, FromSql, ToSql};

/// A row of a result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row {
    pub(crate) columns: Arc<[String]>,
    pub(crate) values: Vec<Option<String>>,
}

impl Row {
    /// Returns the value of a column, by its name or its position from 0.
    ///
    /// # Errors
    ///
    /// Fails if there is no such column, or if the value doesn't fit `T`.
    pub fn get<T: FromSql>(&self, column: impl RowIndex) -> Result<T, Error> {
        let mut columns = self.columns.iter().zip(&self.values).enumerate();
        let found = columns.find(|(position, (name, _))| column.is(*position, name));
        let Some((_, (name, value))) = found else {
            let names = self.columns.join(", ");
            let message = format!("the row has no column {column:?}; its columns are: {names}");
            return Err(Error::new(UNKNOWN_COLUMN, message));
        };

        let result = value.as_deref().map_or_else(T::from_null, T::from_sql);
        result
            .map_err(|why| Error::new(INVALID_VALUE, format!("can't read column {name:?}: {why}")))
    }

    /// Returns the names of the columns.
    pub fn columns(&self) -> &[String] {
        &self.columns
    }

    /// Creates a row for a test, from pairs of name and value.
    ///
    /// # Errors
    ///
    /// Fails if a value can't be converted.
    pub fn test(columns: &[(&str, &dyn ToSql)]) -> Result<Self, Error> {
        let values = columns.iter().map(|(_, value)| Ok(value.to_sql()?.into_text()));
        Ok(Self {
            columns: columns.iter().map(|(name, _)| (*name).to_owned()).collect(),
            values: values.collect::<Result<_, Error>>()?,
        })
    }
}

/// A column's name or position, for [`Row::get`].
pub trait RowIndex: std::fmt::Debug {
    /// Returns whether this refers to the column.
    fn is(&self, position: usize, name: &str) -> bool;
}

impl RowIndex for usize {
    fn is(&self, position: usize, _name: &str) -> bool {
        *self == position
    }
}

impl RowIndex for &str {
    fn is(&self, _position: usize, name: &str) -> bool {
        *self == name
    }
}
