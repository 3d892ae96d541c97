//! The arguments and rows of statements, and the [`ReadSource`] that runs them.

use sqlx::{
    Row as _, SqlStr,
    postgres::{PgRow, Postgres},
    sqlite::{Sqlite, SqliteRow},
};

use crate::{Error, Sealer, Sql, erased::BoxFuture};

/// A statement's argument.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Arg {
    /// `TEXT`.
    Text(String),
    /// `BIGINT`.
    Int(i64),
    /// `BOOLEAN`.
    Bool(bool),
}

impl Arg {
    /// Returns the size of a text in bytes, and 0 for other values.
    pub(crate) fn size(&self) -> usize {
        if let Self::Text(text) = self { text.len() } else { 0 }
    }
}

impl From<&str> for Arg {
    fn from(text: &str) -> Self {
        Self::Text(text.to_owned())
    }
}

impl From<&String> for Arg {
    fn from(text: &String) -> Self {
        Self::Text(text.clone())
    }
}

impl From<String> for Arg {
    fn from(text: String) -> Self {
        Self::Text(text)
    }
}

impl From<i64> for Arg {
    fn from(number: i64) -> Self {
        Self::Int(number)
    }
}

impl From<bool> for Arg {
    fn from(flag: bool) -> Self {
        Self::Bool(flag)
    }
}

/// Builds a statement's argument list from ids, strings, numbers and booleans.
macro_rules! args {
    ($($value:expr),* $(,)?) => { vec![$(crate::source::Arg::from($value)),*] };
}
pub(crate) use args;

/// A row of either database.
pub enum Row {
    /// A row of PostgreSQL or CockroachDB.
    Pg(PgRow),
    /// A row of SQLite.
    Lite(SqliteRow),
}

macro_rules! column {
    ($name:ident, $type:ty) => {
        pub(crate) fn $name(&self, sql: Sql, column: usize) -> Result<$type, Error> {
            match self {
                Self::Pg(row) => row.try_get(column),
                Self::Lite(row) => row.try_get(column),
            }
            .map_err(|error| Error::Corrupt { statement: sql.name, source: Box::new(error) })
        }
    };
}

impl Row {
    column!(text, String);
    column!(int, i64);
    column!(bool, bool);

    /// Reads a text column as an id or another string wrapper.
    pub(crate) fn id<T: From<String>>(&self, sql: Sql, column: usize) -> Result<T, Error> {
        self.text(sql, column).map(T::from)
    }
}

impl std::fmt::Debug for Row {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Row(…)")
    }
}

mod sealed {
    pub trait Sealed {}
    impl Sealed for crate::Db {}
    impl Sealed for crate::Tx {}
}

/// A handle for reads: a [`Db`](crate::Db), or a [`Tx`](crate::Tx) to see the transaction's own writes.
pub trait ReadSource: Send + Sync + sealed::Sealed {
    /// Runs a statement and returns its rows.
    ///
    /// # Errors
    /// The database's error.
    #[doc(hidden)]
    fn rows(&self, sql: Sql, args: Vec<Arg>) -> BoxFuture<'_, Result<Vec<Row>, Error>>;

    /// Returns the sealer for secrets.
    #[doc(hidden)]
    fn sealer(&self) -> &dyn Sealer;

    /// Runs a statement and returns its first row, if there is one.
    ///
    /// # Errors
    /// The database's error.
    #[doc(hidden)]
    fn row(&self, sql: Sql, args: Vec<Arg>) -> impl Future<Output = Result<Option<Row>, Error>> + Send {
        async move { Ok(self.rows(sql, args).await?.into_iter().next()) }
    }
}

/// Rejects NUL characters in text. PostgreSQL does not accept them, and SQLite must behave the same.
pub(crate) fn check(args: &[Arg]) -> Result<(), Error> {
    let has_nul = args.iter().any(|arg| matches!(arg, Arg::Text(text) if text.contains('\0')));
    if has_nul { Err(Error::Invalid("a text has a NUL character")) } else { Ok(()) }
}

macro_rules! bound {
    ($sql:expr, $args:expr) => {
        $crate::source::bound!($sql, $sql.text, $args)
    };
    ($sql:expr, $text:expr, $args:expr) => {{
        let mut query = sqlx::query($text).persistent($sql.is_cached);
        for arg in $args {
            query = match arg {
                Arg::Text(text) => query.bind(text),
                Arg::Int(number) => query.bind(number),
                Arg::Bool(flag) => query.bind(flag),
            };
        }
        query
    }};
}
pub(crate) use bound;

pub(crate) async fn pg_rows<'e>(
    on: impl sqlx::Executor<'e, Database = Postgres>,
    sql: Sql,
    text: SqlStr,
    args: Vec<Arg>,
) -> Result<Vec<Row>, sqlx::Error> {
    Ok(bound!(sql, text, args).fetch_all(on).await?.into_iter().map(Row::Pg).collect())
}

pub(crate) async fn lite_rows<'e>(
    on: impl sqlx::Executor<'e, Database = Sqlite>,
    sql: Sql,
    args: Vec<Arg>,
) -> Result<Vec<Row>, sqlx::Error> {
    lite_rows_of_text(on, sql, SqlStr::from_static(sql.text), args).await
}

pub(crate) async fn lite_rows_of_text<'e>(
    on: impl sqlx::Executor<'e, Database = Sqlite>,
    sql: Sql,
    text: SqlStr,
    args: Vec<Arg>,
) -> Result<Vec<Row>, sqlx::Error> {
    Ok(bound!(sql, text, args).fetch_all(on).await?.into_iter().map(Row::Lite).collect())
}

pub(crate) async fn pg_exec<'e>(
    on: impl sqlx::Executor<'e, Database = Postgres>,
    sql: Sql,
    args: Vec<Arg>,
) -> Result<u64, sqlx::Error> {
    Ok(bound!(sql, args).execute(on).await?.rows_affected())
}

pub(crate) async fn lite_exec<'e>(
    on: impl sqlx::Executor<'e, Database = Sqlite>,
    sql: Sql,
    args: Vec<Arg>,
) -> Result<u64, sqlx::Error> {
    Ok(bound!(sql, args).execute(on).await?.rows_affected())
}
