//! Named SQL statements.

/// A statement in the common subset of CockroachDB, PostgreSQL and SQLite.
#[derive(Clone, Copy, Debug)]
pub struct Sql {
    /// Its path, such as `keyraft_store::clients::FIND`, which names the statement in errors.
    pub name: &'static str,
    /// Its text, with `$n` parameters.
    pub text: &'static str,
    /// Whether the database caches its plan. A generic plan is bad for statements with many optional conditions, so
    /// those are planned for their arguments each time.
    pub is_cached: bool,
}

impl Sql {
    /// Creates a statement whose plan is cached.
    pub(crate) const fn new(name: &'static str, text: &'static str) -> Self {
        Self { name, text, is_cached: true }
    }

    /// Returns the same statement, planned at each execution.
    pub(crate) const fn uncached(self) -> Self {
        Self { is_cached: false, ..self }
    }
}

/// Declares the statements of a file and their list `ALL`.
macro_rules! statements {
    ($($(#[$meta:meta])* $visibility:vis $name:ident = $text:expr;)*) => {
        $($(#[$meta])* $visibility const $name: crate::Sql =
            crate::Sql::new(concat!(module_path!(), "::", stringify!($name)), $text);)*
        pub(crate) const ALL: &[crate::Sql] = &[$($name),*];
    };
}
pub(crate) use statements;
