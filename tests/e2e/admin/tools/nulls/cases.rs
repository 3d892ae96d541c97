//! A valid request for every admin route that reads a JSON object.
//!
//! `$N` stands for the number of the request, and the other `$` names for the ids of a twin realm.

use anyhow::{Context as _, Result};
use http::Method;
use serde_json::{Value, json};

/// The path that creates realms.
pub(super) const REALMS: &str = "/admin/realms";

/// The last segments of routes that are described with a JSON body and need no case.
///
/// `user-jobs` refuses a `null` condition, which would select every user.
const EXEMPT: [&str; 14] = [
    "user-jobs",
    // They read a form, strings or nothing.
    "membership-type",
    "invite-user",
    "invite-existing-user",
    "disable-credential-types",
    "execute-actions-email",
    "remove-imported-users",
    "unlink-users",
    "sync",
    "clear-crl-cache",
    "clear-keys-cache",
    "clear-realm-cache",
    "clear-user-cache",
    // It reads its body with the code of `download`, and generates a key each time.
    "generate-and-download",
];

pub(super) struct Case {
    pub(super) method: Method,
    pub(super) path: String,
    /// The name of the body's schema. Without one, the fields of `body` are swept.
    pub(super) class: String,
    pub(super) body: Value,
    /// Whether the body is sent in a list.
    pub(super) is_list: bool,
    /// The path that shows the result, if neither `Location` nor the request's path does.
    pub(super) state: Option<String>,
    /// Whether even the whole body is refused, because success needs another server.
    pub(super) is_refused: bool,
}

/// The contents of a twin realm. Each entity is named `probe`, and but for the organization that is its id too.
pub(super) fn realm() -> Value {
    let mappers = json!([mapper("probe")]);
    json!({
        "organizationsEnabled": true,
        "passwordPolicy": "hashAlgorithm(pbkdf2-sha256) and hashIterations(1)",
        "users": [{"id": "probe", "username": "probe", "enabled": true}],
        "clients": [{"id": "probe", "clientId": "probe", "protocolMappers": mappers}, {
            "id": "api", "clientId": "api", "serviceAccountsEnabled": true, "authorizationServicesEnabled": true,
            "authorizationSettings": {
                "scopes": [{"id": "probe", "name": "probe"}],
                "resources": [{"_id": "probe", "name": "probe"}],
                "policies": [{"id": "probe", "name": "probe", "type": "user", "config": {"users": "[]"}}],
            },
        }],
        "clientScopes": [{"id": "probe", "name": "probe", "protocol": "openid-connect", "protocolMappers": mappers}],
        "groups": [{"id": "probe", "name": "probe"}],
        "roles": {
            "realm": [{"id": "probe", "name": "probe"}, {"id": "plain", "name": "plain"}],
            "client": {"probe": [{"name": "probe"}]},
        },
        "identityProviders": [identity_provider("probe")],
        "identityProviderMappers": [identity_provider_mapper("probe")],
        "organizations": [{"id": "org", "name": "probe", "alias": "probe", "identityProviders": [{"alias": "probe"}]}],
    })
}

pub(super) fn component(name: &str) -> Value {
    json!({
        "id": name, "name": name, "providerId": "trusted-hosts", "subType": "anonymous",
        "providerType": "org.keycloak.services.clientregistration.policy.ClientRegistrationPolicy",
        "config": {
            "trusted-hosts": ["localhost"], "client-uris-must-match": ["true"],
            "host-sending-registration-request-must-match": ["true"],
        },
    })
}

fn mapper(name: &str) -> Value {
    json!({
        "id": name, "name": name, "protocol": "openid-connect", "protocolMapper": "oidc-hardcoded-claim-mapper",
        "config": {"claim.name": "floor", "claim.value": "$N"},
    })
}

fn identity_provider(alias: &str) -> Value {
    json!({"alias": alias, "providerId": "github", "trustEmail": true, "enabled": false, "config": {"clientId": "c"}})
}

fn identity_provider_mapper(name: &str) -> Value {
    json!({
        "id": name, "name": name, "identityProviderAlias": "probe",
        "identityProviderMapper": "hardcoded-attribute-idp-mapper", "config": {"attribute": "a$N"},
    })
}

/// A representation of the class. `name` is that of the existing entity, or a new one.
fn representation(class: &str, name: &str) -> Option<Value> {
    let password = json!({"type": "password", "value": "secret $N", "temporary": true});
    Some(match class {
        "AuthenticationExecutionInfoRepresentation" => {
            json!({"id": "$EXECUTION", "requirement": "REQUIRED", "priority": 4})
        }
        "AuthenticationExecutionRepresentation" => {
            json!({"parentFlow": "probe", "authenticator": "auth-cookie", "requirement": "REQUIRED", "priority": 3})
        }
        "AuthenticationFlowRepresentation" => {
            json!({"alias": name, "description": "$N", "providerId": "basic-flow", "topLevel": true})
        }
        "AuthenticatorConfigRepresentation" => json!({"alias": name, "config": {"denyErrorMessage": "$N"}}),
        "ClientInitialAccessCreatePresentation" => json!({"count": 2, "expiration": 600}),
        "ClientPoliciesRepresentation" => {
            json!({"policies": [{"name": "p$N", "conditions": [{"condition": "any-client", "configuration": {}}]}]})
        }
        "ClientProfilesRepresentation" => {
            json!({"profiles": [{"name": "p$N", "executors": [{"executor": "pkce-enforcer", "configuration": {}}]}]})
        }
        "ClientRepresentation" => json!({
            "clientId": name, "name": "$N", "enabled": false, "redirectUris": ["https://shop.example/$N"],
            "attributes": {"a": "$N"}, "protocolMappers": [mapper("probe")],
        }),
        "ClientScopeRepresentation" => {
            json!({"name": name, "description": "$N", "protocol": "openid-connect", "attributes": {"a": "$N"}})
        }
        "ComponentRepresentation" => component(name),
        "CredentialRepresentation" => password,
        "FederatedIdentityRepresentation" => json!({"userId": "$N", "userName": "$N"}),
        "GroupRepresentation" | "RoleRepresentation" => {
            json!({"name": name, "description": "$N", "attributes": {"a": ["$N"]}})
        }
        "IdentityProviderMapperRepresentation" => identity_provider_mapper(name),
        "IdentityProviderRepresentation" => identity_provider(name),
        "KeyStoreConfig" => {
            json!({"format": "JKS", "keyAlias": "k", "keyPassword": "secret", "storePassword": "secret"})
        }
        "OrganizationIdentityProviderLinkRepresentation" => {
            json!({"autoMembership": true, "membershipType": "MANAGED"})
        }
        "OrganizationRepresentation" => {
            json!({"name": name, "alias": name, "description": "$N", "domains": [{"name": "d$N.example"}]})
        }
        "ProtocolMapperRepresentation" => mapper(name),
        "RealmEventsConfigRepresentation" => {
            json!({"eventsEnabled": true, "eventsExpiration": 60, "adminEventsEnabled": true})
        }
        "RealmRepresentation" => {
            json!({"displayName": "$N", "accessTokenLifespan": 77, "attributes": {"a": "$N"}})
        }
        "RequiredActionConfigRepresentation" => json!({"config": {"max_auth_age": "$N"}}),
        "RequiredActionProviderRepresentation" => {
            json!({"alias": "UPDATE_PASSWORD", "name": "$N", "enabled": true, "priority": 5, "config": {"a": "$N"}})
        }
        "UPConfig" => json!({
            "attributes": [{"name": "username"}, {"name": "email", "permissions": {"edit": ["admin"]}}],
            "groups": [{"name": "g$N"}], "unmanagedAttributePolicy": "ENABLED",
        }),
        "UserRepresentation" => json!({
            "username": name, "email": "u$N@example.com", "enabled": true, "attributes": {"a": ["$N"]},
            "credentials": [password],
        }),
        "OrganizationSetUpLinkRepresentation" => json!({"email": "it@example.com", "lifespan": 60}),
        "OrganizationSignInRulesRepresentation" => {
            json!({"requiredProvider": "probe", "requireSecondFactor": true})
        }
        "EndDateRepresentation" => json!({"role": "plain", "until": "2099-01-01T00:00:00Z"}),
        "InvitationRequestRepresentation" => json!({"actions": ["UPDATE_PASSWORD"], "lifespan": 60}),
        "ScimTokenRepresentation" => json!({"name": name}),
        "HookRepresentation" => hook(name),
        "ProvisioningRepresentation" => json!({"url": "$SERVER/no-receiver", "secret": "s", "enabled": true}),
        "ReconciliationRepresentation" => json!({"confirmedRemovals": 1}),
        "WorkflowRepresentation" => workflow(name),
        "WebhookRepresentation" => webhook(name),
        "WebhookRotationRepresentation" => json!({"gracePeriod": 0}),
        _ => return None,
    })
}

/// A hook that nothing calls.
pub(super) fn hook(name: &str) -> Value {
    json!({"name": name, "kind": "login", "url": "https://hooks.example.test/in"})
}

/// A workflow that nothing starts.
pub(super) fn workflow(name: &str) -> Value {
    let steps = json!([{"uses": "notify-user", "after": "1d", "with": {"subject": "Hello"}}]);
    json!({"name": name, "enabled": false, "schedule": {"after": "1d"}, "steps": steps})
}

/// A disabled webhook.
pub(super) fn webhook(name: &str) -> Value {
    json!({"name": name, "url": "https://hooks.example.test/in", "types": ["user.login"], "enabled": false})
}

/// The class and body of a route whose description names no class, by its last literal segment.
fn undescribed(last: &str) -> Option<(&'static str, Value)> {
    let user = json!({"username": "i$N", "credentials": [{"type": "password", "value": "secret"}]});
    Some(match last {
        // With a key of its own, the realm needs no generated RSA keys.
        "realms" => (
            "RealmRepresentation",
            json!({
                "realm": "$REALM-$N", "enabled": true, "accessTokenLifespan": 77,
                "passwordPolicy": "hashAlgorithm(pbkdf2-sha256) and hashIterations(1)",
                "components": {"org.keycloak.keys.KeyProvider": [{"name": "k", "providerId": "hmac-generated"}]},
                "roles": {"realm": [{"name": "r", "composites": {"realm": ["offline_access"]}}]},
                "groups": [{"name": "g"}], "users": [user], "clientScopes": [{"name": "s", "protocol": "openid-connect"}],
                "clients": [{"clientId": "c", "protocolMappers": [mapper("m")]}],
            }),
        ),
        "partialImport" => (
            "",
            json!({
                "ifResourceExists": "SKIP", "users": [user], "groups": [{"name": "i$N", "path": "/i$N"}], "clients": [{"clientId": "i$N"}],
                "roles": {"realm": [{"name": "i$N"}]}, "identityProviders": [identity_provider("i$N")],
            }),
        ),
        "copy" => ("", json!({"newName": "n$N"})),
        "execution" => ("", json!({"provider": "auth-cookie", "priority": 7})),
        "flow" => (
            "",
            json!({"alias": "n$N", "type": "basic-flow", "provider": "x", "description": "d", "priority": 7}),
        ),
        "import-config" => ("", json!({"providerId": "oidc", "fromUrl": ""})),
        "ldap-server-capabilities" => ("", json!({"action": "queryServerCapabilities", "connectionUrl": ""})),
        "localization" => ("", json!({})),
        "nodes" => ("", json!({"node": "node"})),
        "register-required-action" => ("", json!({"providerId": "idp_link", "name": "Link"})),
        "role-mapping-delete" => ("RoleDeleteRequest", json!({"roleId": "plain"})),
        "testLDAPConnection" => ("", json!({"action": "testConnection", "connectionUrl": ""})),
        "testSMTPConnection" => ("", json!({"host": "", "from": "a@example.com"})),
        _ => return None,
    })
}

fn path_of(template: &str) -> String {
    let within = |part: &str| template.contains(part);
    let segments = template.split('/').map(|segment| match segment {
        "{realm}" => "$REALM",
        "{executionId}" => "$EXECUTION",
        "{attr}" => "jwt.credential",
        "{type}" => "roles",
        "{org-id}" => "org",
        "{name}" if within("/hooks/") => "$HOOK",
        "{id}" if within("/workflows/") => "$WORKFLOW",
        "{id}" if within("/webhooks/") => "$WEBHOOK",
        "{group-id}" if within("/organizations/") => "$ORG_GROUP",
        "{alias}" if within("/required-actions/") => "UPDATE_PASSWORD",
        variable if variable.starts_with('{') => "probe",
        literal => literal,
    });
    segments.collect::<Vec<_>>().join("/")
}

/// The case of a route that ends with `below`, after the resource server of the client `api`.
fn resource_server_case(method: Method, below: &str, last: &str) -> Option<Case> {
    let name = if method == Method::PUT { "probe" } else { "n$N" };
    let is_id = method == Method::PUT && below.ends_with("{type}");
    let (class, body) = match last {
        "resource-server" | "import" => (
            "ResourceServerRepresentation",
            json!({"policyEnforcementMode": "PERMISSIVE", "allowRemoteResourceManagement": false, "scopes": [{"name": "i$N"}]}),
        ),
        "evaluate" => {
            ("PolicyEvaluationRequest", json!({"userId": "probe", "resources": [{"name": "probe"}]}))
        }
        "resource" => (
            "ResourceRepresentation",
            json!({"name": name, "uris": ["/$N"], "scopes": [{"name": "probe"}], "attributes": {"a": ["$N"]}}),
        ),
        "scope" => ("ScopeRepresentation", json!({"name": name, "displayName": "$N"})),
        "policy" if is_id => {
            ("PolicyRepresentation", json!({"name": name, "config": {"users": "[\"probe\"]"}}))
        }
        "policy" | "permission" => {
            ("UserPolicyRepresentation", json!({"name": name, "logic": "NEGATIVE", "users": ["probe"]}))
        }
        _ => return None,
    };
    let server = format!("{REALMS}/$REALM/clients/api/authz/resource-server");
    let path = format!("{server}{}", path_of(&below.replace("{type}", if is_id { "probe" } else { "user" })));
    let state = Some(format!("{server}/settings"));
    Some(Case { method, path, class: class.to_owned(), body, is_list: false, state, is_refused: false })
}

fn case(method: Method, template: &str, last: &str, schema: &Value) -> Option<Case> {
    if let Some((_, below)) = template.split_once("/authz/resource-server") {
        return resource_server_case(method, below, last);
    }
    let path = path_of(template);
    let is_list = schema["type"] == "array" || last == "role-mapping-delete";
    let described =
        schema.get("items").unwrap_or(schema)["$ref"].as_str().and_then(|name| name.rsplit('/').next());
    let (class, body) = match described {
        Some(class @ "RoleRepresentation") if is_list && template.contains("mappings/clients/") => {
            (class, json!({"id": "$CLIENT_ROLE", "name": "probe"}))
        }
        Some(class @ "RoleRepresentation") if is_list => (class, json!({"id": "plain", "name": "plain"})),
        Some(class) => (class, representation(class, if method == Method::PUT { "probe" } else { "n$N" })?),
        None => undescribed(last)?,
    };
    let state = match last {
        "realms" => Some(format!("{REALMS}/$REALM-$N")),
        "add-models" => Some(path.replace("add-models", "models")),
        "reset-password" => Some(path.replace("/reset-password", "")),
        "nodes" => Some(path.replace("/nodes", "")),
        "reconciliation" => Some(path.replace("/reconciliation", "")),
        "federated-identity" => Some(path.replace("identity/probe", "identity")),
        "register-required-action" => Some(path.replace(last, "required-actions")),
        _ => None,
    };
    let is_refused = matches!(
        last,
        "import-config"
            | "invitation"
            | "ldap-server-capabilities"
            | "set-up-link"
            | "testLDAPConnection"
            | "testSMTPConnection"
    );
    Some(Case { method, path, class: class.to_owned(), body, is_list, state, is_refused })
}

/// A case for every built operation with a JSON body, except `PATCH`, where `null` removes.
pub(super) fn all(description: &Value) -> Result<Vec<Case>> {
    let mut cases = Vec::new();
    for (template, operations) in description["paths"].as_object().context("no paths")? {
        let last = template.rsplit('/').find(|segment| !segment.starts_with('{')).unwrap_or_default();
        for (method, operation) in operations.as_object().context("no operations")? {
            let schema = &operation["requestBody"]["content"]["application/json"]["schema"];
            let is_served = operation["x-keyraft-built"] == true;
            let has_fields = !EXEMPT.contains(&last) && schema["items"]["type"] != "string";
            if is_served && has_fields && (schema.is_object() || last == "partialImport") {
                let found = case(method.to_uppercase().parse()?, template, last, schema);
                cases.push(found.with_context(|| format!("no case for {method} {template}"))?);
            }
        }
    }
    Ok(cases)
}
