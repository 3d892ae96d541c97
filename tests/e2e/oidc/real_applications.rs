//! Requests of real applications.

mod authorization;
mod credentials;
mod last_sign_in;
mod logout;
mod pushed_requests;
