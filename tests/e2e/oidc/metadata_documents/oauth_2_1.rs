//! Clients from metadata documents follow OAuth 2.1, whether this release stored them or an earlier one.

use anyhow::{Context as _, Result};
use keyraft_harness::{Agent, Answer, Documents, Person, Realm};
use serde_json::json;
use url::Url;

use super::{EXPIRY, S256, VERIFIER, start};
use crate::{
    keyraft,
    oidc::client_policies::enforce,
    support::shop::{REDIRECT, Reply, parameter, reply},
};

const REDIRECT_URIS: [&str; 3] =
    ["http://127.0.0.1:4711/callback", "https://127.0.0.1/done", "https://127.0.0.1/any/*"];

struct Client<'a> {
    realm: &'a Realm<'a>,
    id: String,
}

impl<'a> Client<'a> {
    /// Stores a client as earlier releases did from a document that asked for a wildcard and the implicit flow.
    async fn stored(realm: &'a Realm<'a>) -> Result<Self> {
        let id = "https://agent.example/client".to_owned();
        let settings = json!({
            "publicClient": true, "consentRequired": true, "implicitFlowEnabled": true, "redirectUris": REDIRECT_URIS,
            "attributes": { EXPIRY: "1" },
        });
        realm.client(&id, settings).await?;
        Ok(Self { realm, id })
    }

    fn request(&self, response_type: &str, redirect_uri: &str, more: &[(&str, &str)]) -> Result<String> {
        let own =
            [("client_id", &*self.id), ("response_type", response_type), ("redirect_uri", redirect_uri)];
        Ok(Url::parse_with_params(&self.realm.endpoint("auth"), own.iter().chain(more))?.into())
    }

    async fn open(&self, response_type: &str, redirect_uri: &str, more: &[(&str, &str)]) -> Result<Answer> {
        Agent::new(self.realm.keyraft()).open(&self.request(response_type, redirect_uri, more)?).await
    }

    async fn token(&self, form: &[(&str, &str)]) -> Result<Reply> {
        let form = [form, &[("client_id", &self.id)]].concat();
        reply(self.realm.keyraft().http().post(self.realm.endpoint("token")).form(&form)).await
    }

    async fn sign_in(&self, person: &Person, scope: &str) -> Result<Reply> {
        let mut agent = Agent::new(self.realm.keyraft());
        let request = self.request("code", REDIRECT, &[S256[0], S256[1], ("scope", scope)])?;
        let mut answer = agent.open(&request).await?;
        // The login form, and the consent form if the scope is new.
        for _ in 0..2 {
            if answer.status == 200 {
                let mut form = answer.form()?;
                form.fill("username", &person.name);
                form.fill("password", &person.password);
                form.fields.retain(|(name, _)| name != "cancel");
                answer = agent.send(&form).await?;
            }
        }

        let code = parameter(&answer.url, "code")?;
        let form = [
            ("grant_type", "authorization_code"),
            ("code", &code),
            ("redirect_uri", REDIRECT),
            ("code_verifier", VERIFIER),
        ];
        self.token(&form).await
    }

    async fn refresh(&self, tokens: &Reply) -> Result<Reply> {
        self.token(&[("grant_type", "refresh_token"), ("refresh_token", tokens.text("refresh_token")?)]).await
    }

    async fn assert_needs_pkce(&self) -> Result<()> {
        let plain = [("code_challenge", VERIFIER), ("code_challenge_method", "plain")];
        for weak in [&[][..], &plain[..1], &plain[..]] {
            let back = self.open("code", REDIRECT, weak).await?;
            assert_eq!(parameter(&back.url, "error")?, "invalid_request", "{weak:?}");
        }
        for response_type in ["token", "code token"] {
            let back = self.open(response_type, REDIRECT, &S256).await?;
            assert!(
                back.url.fragment().context("no error")?.contains("error=unauthorized_client"),
                "{back:?}"
            );
        }
        Ok(())
    }

    async fn assert_redirects_exactly(&self) -> Result<()> {
        for (uri, is_allowed) in [
            ("https://127.0.0.1/any/elsewhere", false),
            ("https://127.0.0.1/done", true),
            ("http://127.0.0.1:9/callback", true),
            ("http://127.0.0.1/callback", true),
            ("https://127.0.0.1/any/elsewhere", false),
            ("https://127.0.0.1/any", false),
            ("https://127.0.0.1/any/*", false),
            ("https://127.0.0.1/done#x", false),
            ("https://127.0.0.1:9/done", false),
            ("http://127.0.0.1:9/callback?x", false),
        ] {
            assert_eq!(
                self.open("code", uri, &S256).await?.status,
                if is_allowed { 200 } else { 400 },
                "{uri}"
            );

            let parameters = [("client_id", &*self.id), ("post_logout_redirect_uri", uri)];
            let logout = Url::parse_with_params(&self.realm.endpoint("logout"), parameters)?;
            let answer = Agent::new(self.realm.keyraft()).open(logout.as_str()).await?;
            assert_eq!(answer.status != 400, is_allowed, "logout to {uri}");
        }
        Ok(())
    }

    async fn assert_rotates(&self, person: &Person) -> Result<()> {
        for scope in ["openid", "openid offline_access"] {
            let first = self.sign_in(person, scope).await?;
            let second = self.refresh(&first).await?;
            let third = self.refresh(&second).await?;

            assert_eq!(third.status, 200, "{scope}: {}", third.body);
            assert_eq!(self.refresh(&first).await?.refusal(), (400, "invalid_grant"), "{scope}");
            // The replay shows that a token was stolen, so the newest one ends too.
            assert_eq!(self.refresh(&third).await?.refusal(), (400, "invalid_grant"), "{scope}");
        }
        Ok(())
    }
}

#[tokio::test]
async fn metadata_document_client_follows_oauth_2_1() -> Result<()> {
    let keyraft = start(&[]).await?;
    let documents = Documents::start().await?;
    let realm = keyraft.realm("documents", Documents::realm_settings(&json!({}))).await?;
    let grants = ["authorization_code", "refresh_token", "implicit"];
    let id = documents.publish("agent", &json!({ "redirect_uris": REDIRECT_URIS, "grant_types": grants }));
    let client = Client { realm: &realm, id };

    client.assert_redirects_exactly().await?;
    client.assert_needs_pkce().await?;
    client.assert_rotates(&realm.person("alice").await?).await?;

    let untrusted = json!({ "initiate_login_uri": "https://other.example/" });
    super::refuses(&realm, &documents.publish("other", &untrusted), "domain not allowed").await
}

#[crate::ci_test]
async fn stored_metadata_document_client_follows_oauth_2_1_without_a_fetch() -> Result<()> {
    let keyraft = keyraft().await?;
    // The limit on reuse counts only in a realm that revokes refresh tokens.
    let realm = keyraft.realm("documents", json!({ "refreshTokenMaxReuse": 5 })).await?;
    let alice = realm.person("alice").await?;
    let client = Client::stored(&realm).await?;

    client.assert_redirects_exactly().await?;
    client.assert_needs_pkce().await?;
    client.assert_rotates(&alice).await?;

    enforce(&realm, "suppress-refresh-token-rotation", json!({})).await?;
    client.assert_rotates(&alice).await
}
