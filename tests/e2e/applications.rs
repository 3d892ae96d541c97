//! Requests of real applications.
