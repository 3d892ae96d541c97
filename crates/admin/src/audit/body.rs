//! What is kept of a body: the members of its class in their order, those that are never absent, and no secret.

use keyraft_core::realms::MASKED;
use keyraft_model::{Client, Component};
use serde_json::{Map, Value, json};

use crate::json::ordered;

/// A body of that class as an event keeps it.
pub(crate) fn kept(body: &Value, class: &str) -> Value {
    ordered(body, class, &mut |class, members| {
        hide(class, members);
        for (name, value) in always(class) {
            members.entry(name).or_insert(value);
        }
    })
}

/// Takes out what would open something.
fn hide(class: &str, members: &mut Map<String, Value>) {
    let mask = |members: &mut Map<String, Value>, name: &str| {
        if let Some(value) = members.get_mut(name).filter(|value| !value.is_null()) {
            *value = MASKED.into();
        }
    };
    let config = |members: &mut Map<String, Value>, is_secret: &dyn Fn(&str) -> bool| {
        let config = members.get_mut("config").and_then(Value::as_object_mut);
        for (_, value) in config.into_iter().flatten().filter(|(name, _)| is_secret(name)) {
            *value = if value.is_array() { json!([MASKED]) } else { MASKED.into() };
        }
    };
    match class {
        "ClientRepresentation" | "ApplicationRepresentation" | "OAuthClientRepresentation" => {
            mask(members, "secret");
            mask(members, "registrationAccessToken");
            // Events are not sealed, and are read by people who may not see clients.
            let attributes = members.get_mut("attributes").and_then(Value::as_object_mut);
            for (_, value) in
                attributes.into_iter().flatten().filter(|(name, _)| Client::is_secret_attribute(name))
            {
                *value = MASKED.into();
            }
        }
        "UserRepresentation" | "MemberRepresentation" => drop(members.shift_remove("credentials")),
        "RealmRepresentation" => {
            if let Some(server) = members.get_mut("smtpServer").and_then(Value::as_object_mut) {
                for name in ["password", "authTokenClientSecret"] {
                    mask(server, name);
                }
            }
            for name in ["privateKey", "codeSecret"] {
                mask(members, name);
            }
        }
        "IdentityProviderRepresentation" => {
            config(members, &|name| matches!(name, "clientSecret" | "signingKey" | "clientSecretKey"));
        }
        "ComponentRepresentation" | "ComponentExportRepresentation" => {
            config(members, &Component::is_secret_member);
        }
        "AuthenticatorConfigRepresentation" => config(members, &|_| true),
        "CertificateRepresentation" => mask(members, "privateKey"),
        "CredentialRepresentation" => {
            for name in ["value", "secretData"] {
                mask(members, name);
            }
        }
        _ => {}
    }
}

/// Members that are there whether they came or not.
fn always(class: &str) -> Vec<(&'static str, Value)> {
    let no = || json!(false);
    match class {
        "RoleRepresentation" => vec![("composite", no())],
        "ProtocolMapperRepresentation" => vec![("consentRequired", no())],
        "GroupRepresentation" => vec![("subGroups", json!([]))],
        "OrganizationRepresentation" => vec![("enabled", json!(true))],
        "OrganizationDomainRepresentation" => vec![("verified", no())],
        "AuthenticationFlowRepresentation" => vec![("topLevel", no()), ("builtIn", no())],
        "AuthenticationExecutionRepresentation" => {
            vec![("authenticatorFlow", no()), ("autheticatorFlow", no())]
        }
        "AuthenticationExecutionInfoRepresentation" => {
            vec![("level", json!(0)), ("index", json!(0)), ("priority", json!(0))]
        }
        "RequiredActionProviderRepresentation" => {
            vec![("enabled", no()), ("defaultAction", no()), ("priority", json!(0)), ("config", json!({}))]
        }
        "IdentityProviderRepresentation" => vec![("enabled", json!(true)), ("config", json!({}))],
        "IdentityProviderMapperRepresentation" => vec![("config", json!({}))],
        _ => vec![],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_body_is_kept_in_its_order_and_without_its_secrets() {
        let user =
            json!({"email": "a@x", "username": "a", "credentials": [{"value": "x"}], "attributes": null});
        assert_eq!(kept(&user, "UserRepresentation").to_string(), r#"{"username":"a","email":"a@x"}"#);

        let client = json!({"secret": "s", "clientId": "c", "protocolMappers": [{"name": "m"}]});
        assert_eq!(
            kept(&client, "ClientRepresentation").to_string(),
            format!(
                r#"{{"clientId":"c","secret":"{MASKED}","protocolMappers":[{{"name":"m","consentRequired":false}}]}}"#
            )
        );

        let key = json!({"config": {"privateKey": ["x"], "priority": ["1"]}});
        assert_eq!(
            kept(&key, "ComponentRepresentation"),
            json!({"config": {"privateKey": [MASKED], "priority": ["1"]}})
        );
    }

    #[test]
    fn every_class_with_secrets_is_there() {
        for class in
            ["ClientRepresentation", "UserRepresentation", "RealmRepresentation", "CertificateRepresentation"]
        {
            assert!(kept(&json!({"nope": 1}), class).as_object().is_some_and(Map::is_empty), "{class}");
        }
    }
}
