//! An administrator's ordinary tasks, each from the realm's home page to a real sign-in or refusal.

mod applications;
mod people;
mod protection;
mod providers;
mod refusals;
mod settings;
mod spreadsheet;
mod task;

use self::task::Task;
