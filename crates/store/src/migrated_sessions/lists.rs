//! Expands statements that take lists of keys, because the three databases share no array type.

use std::{
    collections::HashMap,
    sync::{LazyLock, Mutex, PoisonError},
};

use crate::{Sql, source::Arg};

/// The number of parameters of each list.
const WIDTH: usize = 250;

/// The expanded statements by name. Each is built once and kept.
static EXPANDED: LazyLock<Mutex<HashMap<&'static str, &'static str>>> = LazyLock::new(Mutex::default);

/// Returns the executions of `sql` that cover all `keys`.
///
/// The statement's parameters are `fixed` and then one `IN ($n)` for each column of the keys.
pub(super) fn among<const N: usize>(sql: Sql, fixed: &[Arg], keys: &[[&str; N]]) -> Vec<(Sql, Vec<Arg>)> {
    let mut known = EXPANDED.lock().unwrap_or_else(PoisonError::into_inner);
    let text = *known.entry(sql.name).or_insert_with(|| expand(sql.text, fixed.len(), N).leak());
    let execution = |keys: &[[&str; N]]| {
        let padded =
            (0..N).flat_map(|column| keys.iter().cycle().take(WIDTH).map(move |key| Arg::from(key[column])));
        // A plan that was cached while the table was small would scan it.
        (Sql { text, ..sql }.uncached(), fixed.iter().cloned().chain(padded).collect())
    };
    keys.chunks(WIDTH).map(execution).collect()
}

fn expand(text: &str, fixed: usize, lists: usize) -> String {
    (0..lists).fold(text.to_owned(), |text, list| {
        let names: Vec<_> = (1..=WIDTH).map(|at| format!("${}", fixed + list * WIDTH + at)).collect();
        text.replacen(&format!("IN (${})", fixed + list + 1), &format!("IN ({})", names.join(", ")), 1)
    })
}
