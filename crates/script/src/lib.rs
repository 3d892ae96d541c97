//! Runs Keycloak's script providers with QuickJS, in child processes.
//!
//! [`load`] reads the scripts at startup. A [`WorkerPool`] hands each call to a worker process, which runs [`serve`]. The
//! objects that scripts see are JavaScript, in the folder `bindings`.

mod deployment;
mod engine;
mod pool;
mod process;
mod protocol;
mod syntax;
mod worker;

pub use self::{
    deployment::{LoadError, load},
    pool::{PoolSettings, WorkerPool},
    protocol::CallLimits,
    worker::{WORKER_COMMAND, serve},
};
