//! Operations on realms.
