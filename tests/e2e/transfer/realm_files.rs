//! Formats, values and sizes of realm files.

mod large;
mod masked;
mod reading;
