//! The first state of the realm in which a sequence runs.
//!
//! Besides the parties of the steps, it has two that no step touches: Ann, who administers the organization, and the
//! client [`LOBBY`].

use keyraft_harness::{agent_access::API_KEYS, provider};
use serde_json::{Value, json};

use super::steps::{Client, Provider, User};
use crate::{
    support::shop::{REDIRECT, SECRET},
    tokens::eligibility::CHEAP_HASH,
};

/// The client that introspects tokens, and at which sessions are tried.
pub(super) const LOBBY: &str = "lobby";
/// The alias of [`Provider::Social`].
pub(super) const SOCIAL: &str = "social";
/// The role of [`Client::Bot`]'s service account.
pub(super) const ACTOR_ROLE: &str = "actor";
/// The hash of [`SECRET`] under [`CHEAP_HASH`]. As in an export, a restored user has the very same credential.
const PASSWORD_HASH: &str =
    r#"{"value": "5vVaOYal7iKehds9IsUHN60uffVvdH4uhna/Oa2xLjk=", "salt": "c2l4dGVlbi1ieXRlLXNsdA=="}"#;

/// The representations of one realm. Their ids start with its name, because several realms share a server.
pub(super) struct RealmFile {
    pub(super) name: String,
}

pub(super) fn client_id(client: Client) -> String {
    format!("{client:?}").to_lowercase()
}

pub(super) fn corporate_alias(organization_id: &str) -> String {
    format!("org-{organization_id}")
}

impl RealmFile {
    pub(super) fn id(&self, of: &str) -> String {
        format!("{}-{of}", self.name)
    }

    pub(super) fn username(&self, user: User) -> String {
        match user {
            User::Uma => "uma@acme.test".to_owned(),
            User::Max => "max@acme.test".to_owned(),
            User::Dora => "dora".to_owned(),
            User::Ivy => "ivy@example.com".to_owned(),
            User::Rex => format!("{}@example.com", self.id("rex")),
        }
    }

    /// A user without links and memberships.
    pub(super) fn user(&self, user: User) -> Value {
        let username = self.username(user);
        let mut account = self.account(&format!("{user:?}"), &username, &username);
        match user {
            User::Ivy => account["clientRoles"]["realm-management"] = json!(["impersonation"]),
            User::Rex => account["realmRoles"] = json!(["admin"]),
            User::Uma | User::Max | User::Dora => {}
        }
        account
    }

    fn account(&self, first_name: &str, username: &str, email: &str) -> Value {
        let id = self.id(&first_name.to_lowercase());
        let password = json!({
            "id": format!("{id}-password"), "type": "password", "createdDate": 1_700_000_000_000_u64,
            "secretData": PASSWORD_HASH, "credentialData": r#"{"algorithm": "pbkdf2-sha256", "hashIterations": 1}"#,
        });
        json!({
            "id": id, "username": username, "enabled": true, "email": email, "emailVerified": true,
            "firstName": first_name, "lastName": "Example", "credentials": [password],
            "createdTimestamp": 1_700_000_000_000_u64,
            "realmRoles": ["offline_access"], "clientRoles": {"account": ["manage-account"]},
        })
    }

    /// A user's link to the account that `organizations::self_service::asserted` describes.
    pub(super) fn link(&self, user: User, alias: &str) -> Value {
        let email = self.username(user);
        json!({"identityProvider": alias, "userId": format!("id of {email}"), "userName": email})
    }

    pub(super) fn client(&self, client: Client) -> Value {
        let name = client_id(client);
        let mut representation = json!({
            "id": self.id(&name), "clientId": name, "enabled": true, "notBefore": 0, "secret": SECRET,
            "redirectUris": [REDIRECT], "protocolMappers": [audience(LOBBY), audience("bot")],
            "consentRequired": matches!(client, Client::Portal | Client::Club),
            "serviceAccountsEnabled": client == Client::Bot,
            "attributes": {API_KEYS: "true", "standard.token.exchange.enabled": "true"},
        });
        if client != Client::Bot {
            representation["defaultClientScopes"] = json!(["basic", "roles"]);
            representation["optionalClientScopes"] = json!(["offline_access", "delegation:client"]);
        }
        if client == Client::Club {
            representation["authenticationFlowBindingOverrides"] = json!({"browser": self.id("members")});
        }
        representation
    }

    /// The file that [`Step::Apply`](super::steps::Step::Apply) applies.
    pub(super) fn applied(&self, social: &provider::Provider) -> Value {
        let users = [self.user(User::Uma), self.user(User::Max), self.user(User::Ivy), bots_account()];
        let clients =
            [Client::Shop, Client::Portal, Client::Club, Client::Bot].map(|client| self.client(client));
        json!({
            "realm": self.name, "notBefore": 0, "users": users, "clients": clients,
            "identityProviders": [social.representation(SOCIAL, &json!({}))],
        })
    }

    pub(super) fn organization(&self) -> Value {
        json!({"id": self.id("acme"), "name": "Acme", "alias": "acme", "domains": [{"name": "acme.test"}]})
    }

    /// The whole realm.
    pub(super) fn whole(&self, social: &provider::Provider, corporate: &provider::Provider) -> Value {
        let alias_of = |provider| match provider {
            Provider::Social => SOCIAL.to_owned(),
            Provider::Corporate => corporate_alias(&self.id("acme")),
        };
        let mut users =
            vec![bots_account(), self.user(User::Ivy), self.account("Ann", "ann", "ann@acme.test")];
        for user in [User::Uma, User::Max] {
            let links =
                [Provider::Social, Provider::Corporate].map(|provider| self.link(user, &alias_of(provider)));
            users.push(provider::overridden(self.user(user), &json!({"federatedIdentities": links})));
        }

        let mut clients = Vec::from(
            [Client::Shop, Client::Portal, Client::Club, Client::Bot].map(|client| self.client(client)),
        );
        clients.push(json!({
            "clientId": LOBBY, "secret": SECRET, "redirectUris": [REDIRECT], "directAccessGrantsEnabled": true,
            "attributes": {"allow.token.introspection.without.audience.check": "true"},
        }));

        let alias = alias_of(Provider::Corporate);
        let of_customer = json!({"organizationId": self.id("acme"), "config": {"keyraft.customer": "true"}});
        let mut acme = self.organization();
        acme["identityProviders"] = json!([{"alias": alias}]);
        acme["members"] = json!([
            {"username": "ann", "membershipType": "UNMANAGED", "attributes": {"keyraft.organization-roles": ["admin"]}},
            {"username": self.username(User::Uma), "membershipType": "UNMANAGED"},
            {"username": self.username(User::Max), "membershipType": "MANAGED"},
        ]);

        let switches = ["members", "invitations", "sso", "scim"];
        let attributes: Value = switches
            .iter()
            .map(|part| (format!("keyraft.organizations.self-service.{part}"), "true"))
            .collect();
        json!({
            "passwordPolicy": CHEAP_HASH, "accessTokenLifespan": 3600, "resetPasswordAllowed": true,
            "organizationsEnabled": true, "scimApiEnabled": true, "adminPermissionsEnabled": true,
            "roles": {"realm": [{"name": ACTOR_ROLE}]}, "attributes": attributes, "users": users, "clients": clients,
            "identityProviders": [social.representation(SOCIAL, &json!({})), corporate.representation(&alias, &of_customer)],
            // In a realm without any organization, the flow would skip the step that requires a membership.
            "organizations": [acme, {"name": "Zeta", "alias": "zeta"}],
            "authenticationFlows": self.members_flow(),
            "authenticatorConfig": [{"alias": "members", "config": {"requiresUserMembership": "true"}}],
            // Generating RSA keys would cost more than the sequence.
            "defaultSignatureAlgorithm": "ES256",
            "components": {"org.keycloak.keys.KeyProvider": [
                {"name": "ecdsa", "providerId": "ecdsa-generated", "config": {"ecdsaEllipticCurveKey": ["P-256"]}},
                {"name": "hmac", "providerId": "hmac-generated", "config": {"algorithm": ["HS512"]}},
                {"name": "aes", "providerId": "aes-generated", "config": {}},
            ]},
        })
    }

    fn members_flow(&self) -> Value {
        json!([{
            "id": self.id("members"), "alias": "members", "providerId": "basic-flow", "topLevel": true, "builtIn": false,
            "authenticationExecutions": [
                {"authenticator": "auth-cookie", "requirement": "ALTERNATIVE", "priority": 1},
                {"authenticator": "identity-provider-redirector", "requirement": "ALTERNATIVE", "priority": 2},
                {
                    "authenticator": "organization", "authenticatorConfig": "members",
                    "requirement": "ALTERNATIVE", "priority": 3,
                },
                {"authenticator": "auth-username-password-form", "requirement": "ALTERNATIVE", "priority": 4},
            ],
        }])
    }
}

fn bots_account() -> Value {
    json!({"username": "service-account-bot", "enabled": true, "serviceAccountClientId": "bot", "realmRoles": [ACTOR_ROLE]})
}

fn audience(client_id: &str) -> Value {
    json!({
        "name": client_id, "protocol": "openid-connect", "protocolMapper": "oidc-audience-mapper",
        "config": {"included.custom.audience": client_id, "access.token.claim": "true", "introspection.token.claim": "true"},
    })
}
