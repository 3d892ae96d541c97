//! Tests the interpreter through its public interface.

mod errors;
mod generator;
mod host;
mod limits;
mod marks;
mod patterns;
mod recorded;
mod reference;
mod support;
