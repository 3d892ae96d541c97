//! Authorization services, UMA and fine-grained admin permissions.
