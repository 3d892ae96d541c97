//! What openraft takes from `base2histogram` 0.2, out of 0.1.
//!
//! With its first histogram 0.2 builds the tables of all sixteen precisions, 25 MiB that stay; openraft uses one of 2 KiB.
//! This package goes when a release builds only what is asked for.
//! See `docs/decisions/0031-base2histogram-patch.md`.

pub use earlier::{AsciiChart, Histogram, PercentileStats};
