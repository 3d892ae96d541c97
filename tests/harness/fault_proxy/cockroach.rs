//! Makes PostgreSQL behave as `CockroachDB` is documented to, one client message at a time.

use super::{Condition, Message};

/// In [`Condition::Cockroach`], one in this many commits fails with a serialization error.
const COMMITS: u32 = 15;
/// The same for statements outside a transaction.
const STATEMENTS: u32 = 40;
/// One in this many transactions finds its node draining.
const TRANSACTIONS: u32 = 25;

/// The beginning of a backup's transaction, and the nearest that PostgreSQL has.
const HISTORICAL_READ: &str = "BEGIN AS OF SYSTEM TIME '-1us'";
const SNAPSHOT_READ: &str = "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY";

/// The fate of a message.
pub(super) enum Verdict {
    Forward,
    /// It is answered with this SQLSTATE.
    Refuse(&'static str),
    /// The same, and the connection ends.
    Disconnect(&'static str),
    /// It waits until the condition changes.
    Hold,
}

/// The state of one connection.
#[derive(Default)]
pub(super) struct Session {
    is_in_transaction: bool,
    commits: u32,
    statements: u32,
    transactions: u32,
}

impl Session {
    /// Decides about a message, and may rewrite it.
    pub(super) fn decide(&mut self, condition: Condition, message: &mut Message) -> Verdict {
        let text = message.text();
        let is_begin = text.starts_with("BEGIN");
        if text.ends_with("ROLLBACK") || message.is_commit() {
            self.is_in_transaction = false;
        } else if is_begin {
            self.is_in_transaction = true;
        }
        let reads_range = message.is_statement()
            || message.is_commit()
            || (message.kind == b'Q' && text.contains(" FROM "));
        match condition {
            Condition::Refusing(code) if reads_range => Verdict::Refuse(code),
            Condition::Stalled if reads_range => Verdict::Hold,
            Condition::Draining => Verdict::Disconnect("57P01"),
            Condition::Cockroach => {
                if message.kind == b'Q' && text.contains("version()") {
                    *message = Message::query(&text.replace("version()", "'CockroachDB CCL v26.1.0'::text"));
                }
                if message.kind == b'Q' && text.contains(HISTORICAL_READ) {
                    *message = Message::query(&text.replace(HISTORICAL_READ, SNAPSHOT_READ));
                }
                let is_due = |count: &mut u32, every| {
                    *count += 1;
                    count.is_multiple_of(every)
                };
                // A `schema_locked` table is unlocked only for a statement that is alone in a simple query.
                let changes_schema = ["CREATE INDEX", "CREATE UNIQUE", "DROP INDEX", "ALTER TABLE"]
                    .iter()
                    .any(|command| text.contains(command));
                if changes_schema
                    && (message.kind == b'P' || text.contains("SET LOCAL") || self.is_in_transaction)
                {
                    Verdict::Refuse("57000")
                } else if message.kind == b'P' && changes_a_table_twice(&text) {
                    Verdict::Refuse("42000")
                } else if is_begin && is_due(&mut self.transactions, TRANSACTIONS) {
                    Verdict::Disconnect("57P01")
                } else if (message.is_commit() && is_due(&mut self.commits, COMMITS))
                    || (message.is_statement()
                        && !self.is_in_transaction
                        && is_due(&mut self.statements, STATEMENTS))
                {
                    Verdict::Refuse("40001")
                } else {
                    Verdict::Forward
                }
            }
            _ => Verdict::Forward,
        }
    }
}

/// Whether a statement has two mutations of one table, which `CockroachDB` refuses for all but plain inserts.
fn changes_a_table_twice(text: &str) -> bool {
    let words: Vec<_> = text.split([' ', '(']).collect();
    let is_mutation = |words: &&[&str]| {
        matches!(words, [_, "INTO", _] | ["DELETE", "FROM", _]) || (words[1] == "UPDATE" && words[2] != "SET")
    };
    let tables: Vec<_> = words.windows(3).filter(is_mutation).map(|words| words[2]).collect();
    tables.iter().enumerate().any(|(position, table)| tables[..position].contains(table))
}
