//! The quota of branding images, and the deletion of those that nothing uses.

use keyraft_core::Error;
use keyraft_management::AdministrationExt as _;
use keyraft_model::UnixMs;
use keyraft_realm::branding::{Image, MAX_IMAGES};
use keyraft_transfer::import;
use serde_json::json;

use crate::support::{Folder, TestDatabase, node};

const DAY_MS: i64 = 24 * 60 * 60 * 1_000;

#[tokio::test(flavor = "multi_thread")]
async fn images_are_limited_and_unused_ones_are_deleted_after_a_week() {
    let folder = Folder::new();
    let core = node(&TestDatabase::File(folder.join("k.db")), &folder.join("node"), None).await;
    let file = |number: usize| format!("<svg id='{number}'/>");
    let id = |number| Image::new(file(number).into()).expect("is an image").id.to_string();
    let realm = json!({
        "realm": "lab", "attributes": {"keyraft.branding.logo": id(0)},
        "clients": [{"clientId": "shop", "attributes": {"keyraft.branding.favicon": id(1)}}],
    });
    let realm = realm.as_object().expect("an object").clone();
    import::create_realm(&core.store, &core.hasher, realm, UnixMs(0)).await.expect("imports");
    let actor = core.system_actor();
    let realm = core.realm("lab").await.expect("reads").expect("exists");
    let upload =
        async |number| core.admin().upload_branding_image(&actor, &realm, "", file(number).as_bytes()).await;
    for number in 0..MAX_IMAGES {
        upload(number).await.expect("uploads");
    }
    assert!(matches!(upload(MAX_IMAGES).await, Err(Error::Invalid { .. })));
    let now = upload(0).await.expect("needs no room").used;

    let left_after = async |days: i64| {
        core.prune_branding_images(UnixMs(now.0 + days * DAY_MS)).await.expect("prunes");
        let images = core.admin().list_branding_images(&actor, &realm).await.expect("lists");
        images.into_iter().map(|image| image.id).collect::<Vec<_>>()
    };
    assert_eq!(left_after(6).await.len(), MAX_IMAGES);
    let left = left_after(30).await;
    assert!(left.len() == 2 && left.contains(&id(0)) && left.contains(&id(1)), "{left:?}");
}
