//! Runs functions that `#[boxed_future]` has rewritten.

use std::{
    sync::Arc,
    task::{Context, Poll, Waker},
};

use keyraft_macros::boxed_future;

/// Polls a future that never waits.
fn finish<T>(future: impl Future<Output = T>) -> T {
    match std::pin::pin!(future).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(output) => output,
        Poll::Pending => panic!("the future waits"),
    }
}

#[test]
fn unused_parameters_live_as_long_as_the_future() {
    #[boxed_future]
    #[expect(unused_variables, reason = "the test is about them")]
    async fn hold(unused: Arc<()>, _: Arc<()>, (number, _): (u8, Arc<()>)) -> u8 {
        number
    }
    let guard = Arc::new(());

    let future = hold(guard.clone(), guard.clone(), (7, guard.clone()));

    assert_eq!(Arc::strong_count(&guard), 4);
    assert_eq!(finish(future), 7);
    assert_eq!(Arc::strong_count(&guard), 1);
}

#[test]
fn a_mutable_borrow_ends_with_the_call() {
    struct Words<'a>(Vec<&'a str>);

    #[boxed_future]
    async fn take_last(words: &mut Words<'_>, otherwise: Option<&str>) -> Option<String> {
        words.0.pop().or(otherwise).map(str::to_owned)
    }
    let mut words = Words(vec!["first"]);

    assert_eq!(finish(take_last(&mut words, Some("none"))).as_deref(), Some("first"));
    assert_eq!(finish(take_last(&mut words, Some("none"))).as_deref(), Some("none"));
}

#[test]
fn a_boxed_function_may_recurse_and_return_a_borrow() {
    #[boxed_future]
    async fn skip(mut text: &str, count: usize) -> &str {
        if count == 0 {
            return text;
        }
        text = &text[1..];
        skip(text, count - 1).await
    }

    assert_eq!(finish(skip("realm", 2)), "alm");
}
