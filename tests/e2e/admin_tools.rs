//! Admin API behaviour that administration tools depend on.
