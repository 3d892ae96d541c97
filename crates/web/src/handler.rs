//! Gives handlers one type, so that axum's layers around them are compiled once.

use std::sync::Arc;

use axum::{extract::Request, handler::Handler, response::Response};
use futures::future::BoxFuture;

type Responding = BoxFuture<'static, Response>;

/// A handler of a router with the state `S`; see [`boxed`].
#[derive(Clone)]
pub struct BoxedHandler<S>(Arc<dyn Fn(Request, S) -> Responding + Send + Sync>);

/// Erases a handler's type. Otherwise the compiler proves again for each of axum's layers that its future is `Send`.
pub fn boxed<T, S>(handler: impl Handler<T, S, Future = Responding>) -> BoxedHandler<S> {
    BoxedHandler(Arc::new(move |request, state| handler.clone().call(request, state)))
}

impl<S: Clone + 'static> Handler<(), S> for BoxedHandler<S> {
    type Future = Responding;

    fn call(self, request: Request, state: S) -> Responding {
        (self.0)(request, state)
    }
}
