//! Formats, values and sizes of realm files.
