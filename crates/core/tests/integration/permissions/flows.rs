//! Operations on flows.
