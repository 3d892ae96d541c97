//! Limits the number of requests that do one kind of costly work at a time.

use std::sync::Arc;

use tokio::sync::{Semaphore, SemaphorePermit};

use crate::Error;

/// A fixed number of slots, which requests get in the order of their arrival.
pub struct Slots(Semaphore);

/// One of the [`Slots`]. It is free again once it is dropped and its computations have ended.
pub struct Slot(Arc<SemaphorePermit<'static>>);

impl Slots {
    /// Creates that many slots.
    pub const fn new(count: usize) -> Self {
        Self(Semaphore::const_new(count))
    }

    /// Waits for a free slot.
    ///
    /// # Errors
    /// [`Error::Internal`] if the semaphore is closed, which nothing does.
    pub async fn acquire(&'static self) -> Result<Slot, Error> {
        let permit = self.0.acquire().await.map_err(|error| Error::Internal(error.to_string()))?;
        Ok(Slot(Arc::new(permit)))
    }
}

impl Slot {
    /// Runs a long computation in this slot.
    ///
    /// # Errors
    /// As [`super::blocking`].
    pub async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Error> {
        // The thread outlives a cancelled request, so a client could otherwise exceed the limit by disconnecting.
        let permit = Arc::clone(&self.0);
        super::blocking(move || {
            let result = work();
            drop(permit);
            result
        })
        .await
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn slot_of_a_cancelled_request_is_taken_until_its_work_ends() {
        static SLOTS: Slots = Slots::new(1);
        let (finish, finished) = std::sync::mpsc::channel::<()>();
        let slot = SLOTS.acquire().await.expect("is free");

        assert!(slot.blocking(move || finished.recv()).now_or_never().is_none());
        drop(slot);

        assert!(SLOTS.acquire().now_or_never().is_none());
        drop(finish);
        SLOTS.acquire().await.expect("is free again");
    }
}
