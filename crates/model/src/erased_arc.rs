//! A shared pointer that hides its contents from the compiler's `Send` and `Sync` checks.

use std::{borrow::Borrow, fmt, ops::Deref, sync::Arc};

/// An [`Arc`] whose contents are proved to be `Send` and `Sync` once, where it is created.
///
/// With a plain `Arc`, the compiler walks through every type that `T` contains again in each `async fn` that holds it.
/// For handles to connection pools, HTTP clients and Raft, that dominates the build. Each access costs one indirect call.
pub struct ErasedArc<T>(Arc<dyn Borrow<T> + Send + Sync>);

impl<T: Send + Sync + 'static> ErasedArc<T> {
    /// Moves `value` to the heap.
    pub fn new(value: T) -> Self {
        Self(Arc::new(value))
    }
}

impl<T> Clone for ErasedArc<T> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<T> Deref for ErasedArc<T> {
    type Target = T;

    fn deref(&self) -> &T {
        (*self.0).borrow()
    }
}

impl<T: fmt::Debug> fmt::Debug for ErasedArc<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        T::fmt(self, f)
    }
}
