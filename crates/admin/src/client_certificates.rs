//! `clients/{id}/certificates/{attr}`: keys of a client, kept in its attributes.
//!
//! A private key opens what the client's service account may: who has less authority sees it masked.

use keyraft_core::{
    clients::{KEY_LIFETIME, new_key},
    realms::MASKED,
};
use keyraft_crypto::{encoding, keys::RsaBits};
use serde_json::{Map, Value, json};

use crate::{
    context::{Context, told},
    error::Error,
    key_files,
    reply::Reply,
};

/// What is kept, by the end of the attribute's name.
const PARTS: [(&str, &str); 4] = [
    ("privateKey", "private.key"),
    ("publicKey", "public.key"),
    ("certificate", "certificate"),
    ("kid", "kid"),
];

/// `GET …`.
pub(crate) async fn read(cx: Context) -> Result<Reply, Error> {
    let view = cx.client().await?;
    let covers = cx.core.has_all_permissions_of_client(&cx.realm, &view.client, &cx.actor).await?;
    let mut shown = Map::new();
    for (member, end) in PARTS {
        let value = view.client.attribute(&format!("{}.{end}", cx.parameter("attr")));
        let value = value.map(|value| if member == "privateKey" && !covers { MASKED } else { value });
        shown.extend(value.map(|value| (member.to_owned(), json!(value))));
    }
    Ok(Reply::Json(shown.into()))
}

/// `POST …/generate`: a key that the server keeps.
pub(crate) async fn generate(cx: Context) -> Result<Reply, Error> {
    let view = cx.client().await?;
    let now = cx.core.sessions.view().await?.now();
    let made = new_key(&view.client.client_id, RsaBits::B4096, KEY_LIFETIME, now).await?;
    let mut shown = Map::new();
    shown.extend(made.private_der().map(|der| ("privateKey".to_owned(), json!(encoding::base64(der)))));
    shown.extend(made.certificate().map(|der| ("certificate".to_owned(), json!(encoding::base64(der)))));
    told("CertificateRepresentation", || Value::Object(shown.clone()));
    keep(&cx, &shown).await?;
    Ok(Reply::Json(shown.into()))
}

/// `POST …/upload` and `…/upload-certificate`: a certificate or key that clients prove themselves by.
pub(crate) async fn upload(cx: Context) -> Result<Reply, Error> {
    cx.client().await?;
    let mut shown = key_files::uploaded(&cx)?.shown();
    if shown.contains_key("certificate") {
        shown.shift_remove("publicKey");
    }
    told("CertificateRepresentation", || Value::Object(shown.clone()));
    keep(&cx, &shown).await?;
    Ok(Reply::Json(shown.into()))
}

/// Puts keys into the client's attributes, instead of those that are there.
pub(crate) async fn keep(cx: &Context, keys: &Map<String, Value>) -> Result<(), Error> {
    let view = cx.client().await?;
    let attr = cx.parameter("attr");
    let mut attributes = Map::new();
    for (member, end) in PARTS {
        attributes.insert(format!("{attr}.{end}"), keys.get(member).cloned().unwrap_or(Value::Null));
    }
    if let Some(jwks) = keys.get("jwks") {
        attributes.insert("jwks.string".to_owned(), jwks.clone());
        attributes.insert("use.jwks.string".to_owned(), json!("true"));
        attributes.insert("use.jwks.url".to_owned(), json!("false"));
    }
    let given = [("attributes".to_owned(), Value::Object(attributes))].into_iter().collect();
    cx.core.update_client(&cx.realm, &view, &given, &cx.actor).await?;
    Ok(())
}
