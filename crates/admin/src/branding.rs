//! `branding/images`: the images that the branding attributes of a realm and its clients refer to.

use keyraft_core::Error as CoreError;
use keyraft_management::branding_images::ImageInfo;
use keyraft_model::{EntityKind, branding::ImageId};
use serde_json::{Value, json};

use crate::{context::Context, error::Error, reply::Reply};

fn representation(image: &ImageInfo) -> Value {
    json!({"id": image.id, "name": image.name, "size": image.size})
}

/// `GET branding/images`.
pub(crate) async fn list(cx: Context) -> Result<Reply, Error> {
    let images = cx.admin.list_branding_images().await?;
    Ok(Reply::Json(images.iter().map(representation).collect()))
}

/// `POST branding/images?name=`: the body is the image itself, whatever its `Content-Type`.
pub(crate) async fn upload(cx: Context) -> Result<Reply, Error> {
    let name = cx.query.get("name").unwrap_or_default();
    let image = cx.admin.upload_branding_image(name, &cx.body).await?;
    Ok(Reply::CreatedWith(cx.child_url(&image.id), representation(&image)))
}

/// `GET branding/images/{id}`: the image as a download, so that a browser never runs it.
pub(crate) async fn read(cx: Context) -> Result<Reply, Error> {
    let id = ImageId::parse(cx.parameter("id")).ok_or(CoreError::NotFound(EntityKind::Image))?;
    let image =
        cx.gateway.branding_image(&cx.realm, id).await?.ok_or(CoreError::NotFound(EntityKind::Image))?;
    Ok(Reply::File(image.bytes.to_vec()))
}

/// `DELETE branding/images/{id}`.
pub(crate) async fn remove(cx: Context) -> Result<Reply, Error> {
    cx.admin.delete_branding_image(cx.parameter("id")).await?;
    Ok(Reply::NoContent)
}
