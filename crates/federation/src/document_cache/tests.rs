//! The documents are the numbers of the fetches that returned them, so a result shows which copy was used.

use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU32, Ordering::Relaxed};

use futures::future::join_all;
use tokio::time::{advance, sleep, timeout};

use super::{
    CopyVerdict::{Lacking, Replaced, Sufficient},
    *,
};

const AGES: DocumentAges = DocumentAges {
    refetch_lacking_after: Duration::from_secs(20),
    refresh_after: Duration::from_secs(100),
    retry_refresh_after: Duration::from_secs(50),
    expire_after: Duration::from_secs(1_000),
};
const FETCH_TIME: Duration = Duration::from_secs(1);
const MOMENT: Duration = Duration::from_millis(1);
const URL: u32 = 0;

struct Source {
    cache: DocumentCache<u32, u32, &'static str>,
    fetches: AtomicU32,
    is_down: AtomicBool,
}

impl Source {
    fn new() -> Self {
        Self::behind(DocumentCache::new(8, AGES))
    }

    fn behind(cache: DocumentCache<u32, u32, &'static str>) -> Self {
        Self { cache, fetches: AtomicU32::new(0), is_down: AtomicBool::new(false) }
    }

    /// A source whose first document has just been cached.
    async fn cached() -> Self {
        let source = Self::new();
        assert_eq!(source.get(Sufficient).await, Ok(1));
        source
    }

    async fn get(&self, verdict: CopyVerdict) -> Result<u32, &'static str> {
        self.get_at(URL, verdict).await
    }

    async fn get_at(&self, url: u32, verdict: CopyVerdict) -> Result<u32, &'static str> {
        match self.cache.look_up(&url, |_, _| verdict).await {
            DocumentLookup::Cached(result) => result,
            DocumentLookup::Due(turn) => turn.finish(self.fetch().await),
        }
    }

    async fn fetch(&self) -> Result<u32, &'static str> {
        let number = self.fetches.fetch_add(1, Relaxed) + 1;
        sleep(FETCH_TIME).await;
        if self.is_down.load(Relaxed) { Err("down") } else { Ok(number) }
    }

    fn fetches(&self) -> u32 {
        self.fetches.load(Relaxed)
    }
}

/// Advances the clock to a [`MOMENT`] before `time` has passed.
async fn advance_almost(time: Duration) {
    advance(time.saturating_sub(MOMENT)).await;
}

#[tokio::test(start_paused = true)]
async fn concurrent_callers_share_one_fetch_and_its_failure() {
    for (is_down, expected) in [(false, Ok(1)), (true, Err("down"))] {
        let source = Source::new();
        source.is_down.store(is_down, Relaxed);

        let results = join_all((0..20).map(|_| source.get(Sufficient))).await;

        assert_eq!(results, [expected; 20]);
        assert_eq!(source.fetches(), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn copy_is_fetched_again_at_the_age_for_its_verdict() {
    for (verdict, age) in [(Sufficient, AGES.refresh_after), (Lacking, AGES.refetch_lacking_after)] {
        let source = Source::cached().await;

        advance_almost(age).await;
        assert_eq!(source.get(verdict).await, Ok(1), "{verdict:?}");
        advance(MOMENT).await;
        assert_eq!(join_all([source.get(verdict), source.get(verdict)]).await, [Ok(2); 2], "{verdict:?}");
    }
    assert_eq!(Source::cached().await.get(Replaced).await, Ok(2));
}

#[tokio::test(start_paused = true)]
async fn failed_fetch_keeps_the_copy_until_it_expires() {
    let source = Source::cached().await;
    source.is_down.store(true, Relaxed);

    // The fetch ends a moment before the copy expires.
    advance_almost(AGES.expire_after.saturating_sub(FETCH_TIME)).await;
    assert_eq!(source.get(Lacking).await, Ok(1));
    assert_eq!(source.get(Sufficient).await, Ok(1));

    advance(MOMENT).await;
    assert_eq!(source.get(Sufficient).await, Err("down"));
    assert_eq!(source.fetches(), 2);
}

#[tokio::test(start_paused = true)]
async fn copy_that_expires_during_a_failed_fetch_is_not_used() {
    let source = Source::cached().await;
    source.is_down.store(true, Relaxed);

    advance_almost(AGES.expire_after).await;

    assert_eq!(source.get(Sufficient).await, Err("down"));
}

#[tokio::test(start_paused = true)]
async fn failed_fetch_is_repeated_after_a_pause() {
    for (age, verdict, pause) in [
        (AGES.refresh_after, Sufficient, AGES.retry_refresh_after),
        (AGES.refresh_after, Lacking, PAUSE),
        (AGES.expire_after, Sufficient, PAUSE),
    ] {
        let source = Source::cached().await;
        advance(age).await;
        source.is_down.store(true, Relaxed);
        let during_outage = source.get(verdict).await;
        source.is_down.store(false, Relaxed);

        advance_almost(pause).await;
        assert_eq!(source.get(verdict).await, during_outage, "{age:?} {verdict:?}");
        advance(MOMENT).await;
        assert_eq!(source.get(verdict).await, Ok(3), "{age:?} {verdict:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn slow_fetch_delays_only_the_callers_that_need_it() {
    let source = Source::cached().await;
    advance(AGES.refetch_lacking_after).await;
    let DocumentLookup::Due(_running) = source.cache.look_up(&URL, |_, _| Lacking).await else {
        panic!("the lacking copy is due");
    };

    assert_eq!(timeout(MOMENT, source.get(Sufficient)).await, Ok(Ok(1)));
    assert_eq!(timeout(FETCH_TIME + MOMENT, source.get_at(URL + 1, Sufficient)).await, Ok(Ok(2)));
    assert!(timeout(PAUSE, source.get(Lacking)).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn cancelled_first_fetch_passes_to_the_next_caller() {
    let source = Source::new();

    let (cancelled, waiting) =
        tokio::join!(biased; timeout(MOMENT, source.get(Sufficient)), source.get(Sufficient));

    assert!(cancelled.is_err());
    assert_eq!(waiting, Ok(2));
}

#[tokio::test(start_paused = true)]
async fn cancelled_fetch_for_a_lacking_copy_starts_the_pause() {
    let source = Source::cached().await;
    advance(AGES.refetch_lacking_after).await;

    assert!(timeout(MOMENT, source.get(Lacking)).await.is_err());

    assert_eq!(source.get(Lacking).await, Ok(1));
    advance(PAUSE).await;
    assert_eq!(source.get(Lacking).await, Ok(3));
}

#[tokio::test(start_paused = true)]
async fn failed_reload_keeps_the_copy_and_removal_drops_it() {
    let source = Source::cached().await;
    assert_eq!(source.cache.reload(&URL).await.finish(source.fetch().await), Ok(2));
    source.is_down.store(true, Relaxed);

    assert_eq!(source.cache.reload(&URL).await.finish(source.fetch().await), Ok(2));
    source.cache.remove(&URL);
    assert_eq!(source.get(Sufficient).await, Err("down"));
}

#[tokio::test(start_paused = true)]
async fn copy_ages_by_the_clock_that_has_advanced_more() {
    let seconds = Arc::new(AtomicI64::new(0));
    let clock = Arc::clone(&seconds);
    let cache =
        DocumentCache::new(8, AGES).with_cluster_clock(move || UnixMs::from_secs(clock.load(Relaxed)));
    let source = Source::behind(cache);
    assert_eq!(source.get(Sufficient).await, Ok(1));

    seconds.store(100, Relaxed);
    assert_eq!(source.get(Sufficient).await, Ok(2));

    seconds.store(0, Relaxed);
    advance(AGES.refresh_after).await;
    assert_eq!(source.get(Sufficient).await, Ok(3));
}

#[tokio::test(start_paused = true)]
async fn cache_keeps_no_more_documents_than_its_capacity() {
    let source = Source::behind(DocumentCache::new(8, AGES));

    for url in 1..=30 {
        assert_eq!(source.get_at(url, Sufficient).await, Ok(url));
    }

    assert_eq!(source.cache.entries.len(), 8);
}
