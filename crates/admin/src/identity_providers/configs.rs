//! What a provider is configured with, from a document of its own, and from certificates.

use http::StatusCode;
use keyraft_core::{
    brokers::{self, discovery},
    outbound::UrlSource,
};
use serde_json::{Value, json};

use crate::{context::Context, error::Error, form::Form, json as body, key_files, reply::Reply};

/// `POST import-config`: reads a discovery document, from an address or a file.
pub(crate) async fn import(cx: Context) -> Result<Reply, Error> {
    if let Some(form) = Form::of(&cx) {
        let (Some(kind), Some(file)) = (form.text("providerId"), form.get("file")) else {
            return Err(Error::plain("HTTP 400 Bad Request"));
        };
        return read(kind, file, None);
    }
    let given = cx.object("{*}")?;
    let text = |name: &str| body::text(&given, name).filter(|text| !text.is_empty());
    let (Some(kind), Some(address)) = (text("providerId"), text("fromUrl")) else {
        return Err(Error::plain("HTTP 400 Bad Request"));
    };
    known(kind)?;
    let document =
        cx.core.outbound.get(address, UrlSource::Administrator).await.map_err(|_| Error::confused())?;
    read(kind, &document, Some(address))
}

fn known(kind: &str) -> Result<(), Error> {
    if kind == "saml" {
        let what = "SAML is not part of this release".to_owned();
        return Err(Error::Described(StatusCode::NOT_IMPLEMENTED, "Not implemented", what));
    }
    brokers::provider(kind).map(|_| ()).ok_or_else(Error::confused)
}

fn read(kind: &str, document: &[u8], address: Option<&str>) -> Result<Reply, Error> {
    known(kind)?;
    let mut config = body::Object::new();
    if matches!(kind, "oidc" | "keycloak-oidc") {
        let document: Value = serde_json::from_slice(document).map_err(|_| {
            let cannot = "Cannot parse the JSON".to_owned();
            Error::Described(StatusCode::INTERNAL_SERVER_ERROR, "invalid_request", cannot)
        })?;
        config = document.as_object().map(discovery::config).unwrap_or_default();
    }
    if let Some(address) = address {
        config.insert("metadataDescriptorUrl".to_owned(), json!(address));
    }
    Ok(Reply::Json(config.into()))
}

/// `POST upload-certificate`: what a file of keys says.
pub(crate) async fn upload_certificate(cx: Context) -> Result<Reply, Error> {
    Ok(Reply::Json(key_files::uploaded(&cx)?.shown().into()))
}
