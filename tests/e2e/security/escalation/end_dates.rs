//! End dates and invitations grant nothing that their author lacks, and end nothing of a stronger user.

use anyhow::Result;
use http::Method;
use serde_json::json;

use super::{Scene, WANTED};

/// The writes that this file attempts.
pub(super) const PATHS: [&str; 2] = ["/users/x/end-dates", "/users/x/invitation"];

const LATER: &str = "2099-01-01T00:00:00Z";

#[tokio::test]
async fn end_dates_and_invitations_need_the_permissions_that_they_affect() -> Result<()> {
    let keyraft = crate::in_process(&[]).await?;
    let scene = Scene::set(&keyraft).await?;
    let wanted = json!({"client": "realm-management", "role": WANTED, "until": LATER});
    let of_boss = format!("/users/{}/end-dates", scene.boss);
    let of_friend = format!("/users/{}/end-dates", scene.friend);
    keyraft.admin(Method::POST, &scene.realm.path(&of_boss), Some(wanted.clone())).await?;
    let before = scene.authority().await?;

    for (method, path, body) in [
        (Method::POST, of_friend.clone(), wanted.clone()),
        (Method::POST, of_friend.clone(), json!({"role": "wrapper", "until": LATER})),
        (Method::POST, of_friend.clone(), json!({"group": "/admins", "until": LATER})),
        (Method::POST, of_boss.clone(), wanted),
        (Method::POST, of_boss.clone(), json!({"until": LATER})),
        (Method::DELETE, format!("{of_boss}/{}", scene.wanted["id"].as_str().unwrap_or_default()), json!({})),
        (Method::POST, format!("/users/{}/invitation", scene.boss), json!({})),
        (Method::POST, "/deleted-clients/any/restore".to_owned(), json!({})),
    ] {
        assert_eq!(scene.tries(&method, &path, &body).await?, 403, "{method} {path} {body}");
    }

    assert_eq!(scene.authority().await?, before);
    assert_eq!(scene.tries(&Method::POST, &of_friend, &json!({"role": "plain", "until": LATER})).await?, 204);
    Ok(())
}
