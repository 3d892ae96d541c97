//! Tests of the evaluator through the crate's public interface.

mod budget;
mod fail_closed;
mod fixture;
mod paths;
mod recorded;
mod rules;
mod sharing;
