//! Erases the types of a transaction's closure, so that the retry and commit logic is compiled once, in this crate.
//!
//! Generic code is compiled again for every closure, and the body of an `async fn` again in every crate that awaits it.
//! A function that returns a [`BoxFuture`] is neither.

use std::{any::Any, pin::Pin};

use crate::{Error, Tx};

/// A future whose code stays in the crate that creates it.
pub(crate) type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// A value that a closure returned.
pub(crate) type Value = Box<dyn Any + Send>;

/// The result of a closure or of its transaction.
pub(crate) type Outcome = Result<Value, Failed>;

/// A transaction's closure.
pub(crate) type Body<'a> = dyn Fn(Tx) -> BoxFuture<'a, Outcome> + Sync + 'a;

/// The reason why a transaction did not commit.
pub(crate) enum Failed {
    /// The closure returned this error.
    Body(Value),
    /// The transaction around it failed.
    Store(Error),
}

impl From<Error> for Failed {
    fn from(error: Error) -> Self {
        Self::Store(error)
    }
}

/// Erases the types of one run of a closure.
pub(crate) fn erase<'a, T, E>(run: impl Future<Output = Result<T, E>> + Send + 'a) -> BoxFuture<'a, Outcome>
where
    T: Send + 'static,
    E: Send + 'static,
{
    Box::pin(async move {
        match run.await {
            Ok(value) => Ok(Box::new(value) as Value),
            Err(error) => Err(Failed::Body(Box::new(error))),
        }
    })
}

/// Restores the types that [`erase`] removed.
pub(crate) fn restore<T: 'static, E: From<Error> + 'static>(outcome: Outcome) -> Result<T, E> {
    const SAME_TYPES: &str = "an outcome is restored with the types of its own closure";
    match outcome {
        Ok(value) => Ok(*value.downcast().expect(SAME_TYPES)),
        Err(Failed::Body(error)) => Err(*error.downcast().expect(SAME_TYPES)),
        Err(Failed::Store(error)) => Err(error.into()),
    }
}
