//! `GET /admin/serverinfo`: the server's version and capabilities, which tools query before use.

mod features;
mod providers;
mod saml;

use keyraft_crypto::keys::Algorithm;
use keyraft_management::{mappers, server_info};
use keyraft_model::{EventType, ResourceType};
use keyraft_oidc::installation;
use keyraft_realm::{
    admin_roles::Permission, features::Features, policies::password, scope_parameters,
    settings::mappers::available,
};
use keyraft_transfer::realm_defaults;
use serde_json::{Map, Value, json};

use crate::{context::Context, error::Error, reply::Reply};

/// The Keycloak release whose API is implemented.
const KEYCLOAK_VERSION: &str = "26.7.3";

/// `GET /admin/serverinfo`: for any administrator. System information requires permission to manage the realm.
pub(crate) async fn read(cx: Context) -> Result<Reply, Error> {
    let (is_admin, manages) = caller_access(&cx).await?;
    if !is_admin {
        return Err(Error::forbidden());
    }
    let mut shown = Map::new();
    if manages {
        let now = cx.gateway.now().await?;
        shown.insert("systemInfo".to_owned(), system(now.0));
        shown.insert("cpuInfo".to_owned(), json!({"processorCount": processors()}));
    }
    shown.insert("profileInfo".to_owned(), features::profile(cx.gateway.features()));
    shown.insert("features".to_owned(), features::all(cx.gateway.features()));
    shown.insert(
        "cryptoInfo".to_owned(),
        json!({
            "cryptoProvider": "aws-lc-rs",
            "supportedKeystoreTypes": keyraft_management::key_files::KEYSTORE_FORMATS,
            "clientSignatureSymmetricAlgorithms": sorted(&Algorithm::SYMMETRIC),
            "clientSignatureAsymmetricAlgorithms": sorted(&Algorithm::ASYMMETRIC),
        }),
    );
    shown.insert("themes".to_owned(), themes());
    shown.insert("socialProviders".to_owned(), providers::social());
    shown.insert("identityProviders".to_owned(), providers::identity());
    shown.insert("providers".to_owned(), providers::by_spi(cx.gateway.features()));
    shown.insert("protocolMapperTypes".to_owned(), mapper_types(cx.gateway.features()));
    shown.insert(
        "builtinProtocolMappers".to_owned(),
        json!({"saml": keyraft_saml::built_in_mappers::all(), "openid-connect": built_in_mappers()}),
    );
    shown.insert("clientInstallations".to_owned(), installations());
    shown.insert("componentTypes".to_owned(), providers::component_types());
    shown.insert("passwordPolicies".to_owned(), policies());
    shown.insert(
        "enums".to_owned(),
        json!({
            "operationType": ["ACTION", "CREATE", "DELETE", "UPDATE"],
            "resourceType": ResourceType::ALL.iter().map(|kind| kind.as_str()).collect::<Vec<_>>(),
            "eventType": EventType::ALL.iter().map(|kind| kind.as_str()).collect::<Vec<_>>(),
        }),
    );
    let scope_types = scope_parameters::types(cx.gateway.features());
    let scope_types = scope_types.map(|(name, repeatable)| json!({"name": name, "repeatable": repeatable}));
    shown.insert("parameterizedScopeTypes".to_owned(), scope_types.collect());
    Ok(Reply::Json(shown.into()))
}

/// Returns whether the caller administers any realm, and whether they manage their own.
async fn caller_access(cx: &Context) -> Result<(bool, bool), Error> {
    let manages = cx.actor.has(Permission::ManageRealm);
    if cx.actor.has(Permission::AnyAdmin) || cx.actor.may_create_realms() {
        return Ok((true, manages));
    }
    Ok((cx.gateway.privileges(&cx.principal).await?.allows_anywhere(Permission::AnyAdmin), false))
}

fn system(now_ms: i64) -> Value {
    let at = jiff::Timestamp::from_millisecond(now_ms).map_or_default(|at| at.to_string());
    json!({
        "version": KEYCLOAK_VERSION,
        "serverTime": at,
        "osName": std::env::consts::OS,
        "osArchitecture": std::env::consts::ARCH,
        "fileEncoding": "UTF-8",
        "userLocale": "en",
    })
}

fn processors() -> usize {
    std::thread::available_parallelism().map_or(1, std::num::NonZero::get)
}

/// Lists the built-in and the installed themes. Keycloak's names are among them, because tools look up a realm's themes
/// before they send its settings.
fn themes() -> Value {
    let themes: [(&str, &[&str]); 6] = [
        ("common", &["keycloak"]),
        ("admin", &["keycloak.v2"]),
        ("login", &["keycloak", "keycloak.v2"]),
        ("welcome", &["keycloak"]),
        ("account", &["keycloak.v3"]),
        ("email", &["keycloak"]),
    ];
    let named = |kind: &str, built_in: &[&'static str]| {
        let kind = keyraft_model::branding::ThemeKind::ALL.into_iter().find(|known| known.name() == kind);
        let installed = kind.into_iter().flat_map(keyraft_web::theme::names);
        let installed = installed.filter(|name| !built_in.contains(&name.as_str()));
        let names = ["keyraft"].iter().chain(built_in).copied().map(str::to_owned).chain(installed);
        names.map(|name| json!({"name": name})).collect()
    };
    themes
        .into_iter()
        .map(|(kind, names)| (kind.to_owned(), named(kind, names)))
        .collect::<Map<_, Value>>()
        .into()
}

fn sorted(algorithms: &[Algorithm]) -> Vec<&'static str> {
    let mut names: Vec<_> = algorithms.iter().map(|algorithm| algorithm.as_str()).collect();
    names.sort_unstable();
    names
}

fn installations() -> Value {
    let formats = installation::FORMATS.iter().map(|format| {
        json!({
            "id": format.id,
            "protocol": "openid-connect",
            "downloadOnly": false,
            "displayType": format.filename,
            "helpText": "",
            "filename": format.filename,
            "mediaType": format.media_type,
        })
    });
    json!({"openid-connect": formats.collect::<Value>(), "saml": saml::installations()})
}

/// Returns the ids of the protocol mapper types that a registration policy can allow.
pub(crate) fn mapper_kinds(switches: Features) -> Value {
    mappers::registrable_types().into_iter().filter(|name| server_info::is_listed(switches, name)).collect()
}

fn mapper_types(switches: Features) -> Value {
    let mut kinds: Vec<_> = available(switches.deployed_scripts).collect();
    kinds.retain(|kind| server_info::is_listed(switches, kind.id));
    kinds.sort_by_key(|kind| kind.id);
    let of = |protocol: &str| -> Value {
        let types = kinds.iter().filter(|kind| kind.detail.id() == protocol).map(|kind| kind.id);
        types.map(|name| json!({"id": name, "name": name, "category": "Token mapper", "helpText": "", "priority": 0, "properties": []})).collect()
    };
    json!({"openid-connect": of("openid-connect"), "saml": saml::mapper_types(&kinds), "docker-v2": of("docker-v2")})
}

/// The OpenID Connect mappers that can be added as they are: those of the built-in client scopes, and three of session notes.
fn built_in_mappers() -> Value {
    let scopes = realm_defaults::client_scopes().filter(|scope| {
        scope["protocol"] == "openid-connect"
            && scope["name"] != "service_account"
            && scope["name"] != "organization"
    });
    let notes = [
        ("Impersonator User ID", "IMPERSONATOR_ID", "impersonator.id", true),
        ("Impersonator Username", "IMPERSONATOR_USERNAME", "impersonator.username", true),
        ("gss delegation credential", "gss_delegation_credential", "gss_delegation_credential", false),
    ];
    let of_notes = notes.map(|(name, note, claim, is_in_id_token)| {
        let mut config = json!({
            "user.session.note": note, "claim.name": claim, "jsonType.label": "String",
            "access.token.claim": "true", "introspection.token.claim": "true",
        });
        if is_in_id_token {
            config["id.token.claim"] = json!("true");
        }
        json!({
            "name": name, "protocol": "openid-connect", "protocolMapper": "oidc-usersessionmodel-note-mapper",
            "consentRequired": false, "config": config,
        })
    });
    scopes
        .filter_map(|scope| scope["protocolMappers"].as_array())
        .flatten()
        .cloned()
        .chain(of_notes)
        .collect()
}

fn policies() -> Value {
    password::NAMES
        .iter()
        .map(|name| json!({"id": name, "displayName": name, "multipleSupported": *name == "regexPattern"}))
        .collect()
}
