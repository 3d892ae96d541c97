//! Self-service: the changes that users make to their own account, in a login or on the account pages.

mod own_profile;
pub mod own_email;
mod own_account;
mod invitations;
pub mod credentials;

