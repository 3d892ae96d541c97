//! Tests the outbox of webhooks, on every database.

use keyraft_model::UnixMs;
use keyraft_store::webhook_messages::{self, DeliveryProgress, MessageState, WebhookMessage, WebhookQueue};

use crate::support;

fn pending(queue: &WebhookQueue, time: i64) -> WebhookMessage {
    WebhookMessage {
        queue: queue.clone(),
        id: format!("m{time}"),
        kind: "user.login".into(),
        state: MessageState::Pending,
        time: UnixMs(time),
        due: Some(UnixMs(time)),
        progress: DeliveryProgress::default(),
        payload: "{}".into(),
    }
}

#[tokio::test]
async fn webhook_queue_is_trimmed_by_count_and_age_and_updated_only_if_unchanged() {
    for fresh in support::each().await {
        let db = &fresh.db;
        let [large, small] = &["a", "b"].map(|id| WebhookQueue { realm: "r".into(), endpoint: id.into() });
        let messages: Vec<_> =
            (1..=700).map(|time| pending(large, time)).chain([pending(small, 1)]).collect();
        let messages = &messages;
        let failed = &WebhookMessage { state: MessageState::Failed, due: None, ..pending(large, 2) };
        db.write(async |tx| webhook_messages::insert(&tx, messages).await).await.expect("inserts");

        for (was_due, is_updated) in [(3, false), (2, true), (2, false)] {
            let updated =
                db.write(async |tx| webhook_messages::update(&tx, failed, Some(UnixMs(was_due))).await);
            assert_eq!(updated.await.expect("updates"), is_updated);
        }
        let trim = async |keep, before| {
            webhook_messages::trim(db, large, MessageState::Pending, keep, UnixMs(before))
                .await
                .expect("trims")
        };
        assert_eq!((trim(10, 0).await, trim(10, 699).await), (689, 8));

        let due = webhook_messages::due(db, large, (UnixMs(0), UnixMs(699)), 5).await.expect("reads");
        assert_eq!(due, [pending(large, 699)]);
        let later = webhook_messages::due(db, large, (UnixMs(700), UnixMs(800)), 5).await.expect("reads");
        assert_eq!(later, [pending(large, 700)]);
        assert_eq!(webhook_messages::find(db, large, "m2").await.expect("reads").as_ref(), Some(failed));
        webhook_messages::delete_all(db, large).await.expect("deletes");
        let next = async |after: &WebhookQueue| webhook_messages::next_queue(db, after).await.expect("reads");
        assert_eq!((next(&WebhookQueue::default()).await, next(small).await), (Some(small.clone()), None));
    }
}
