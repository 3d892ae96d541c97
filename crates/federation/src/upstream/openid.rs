//! Verifies the ID token, the access token and the userinfo response of an OpenID provider.

use std::time::{Duration, SystemTime};

use keyraft_crypto::{
    encoding,
    jose::{self, numeric_date},
};
use keyraft_model::{JsonObject, setting::broker_config};
use openidconnect::{
    ClaimsVerificationError, ClientId, IdTokenVerifier, IssuerUrl, JsonWebKeySet, Nonce, TokenResponse as _,
    core::CoreIdToken,
};
use serde_json::Value;

use super::{
    Callback, Upstream, UpstreamError,
    endpoints::Endpoints,
    invalid,
    keys::{ProviderKey, decode},
    misconfigured, parameter,
    profile::{self, Profile, text},
    social,
    token::TokenReply,
    transport::object,
};
use crate::identity::Claims;

const ID_TOKEN: &str = "the ID token";

/// The seconds that the way back from the provider may add to `max_age`. Without them `max_age=0` could not be met.
const RETURN_TIME: i64 = 10;

/// The further requests for a GitLab profile. Its API can refuse an access token just after issuing it.
const GITLAB_RETRIES: u8 = 5;
const GITLAB_PAUSE: Duration = Duration::from_millis(300);

impl Upstream<'_> {
    pub(super) async fn openid_profile(
        &self,
        endpoints: &Endpoints,
        reply: &TokenReply,
        callback: Callback<'_>,
    ) -> Result<(Profile, Claims), UpstreamError> {
        let id_token = self.verify_id_token(endpoints, reply, callback).await?;
        let mut user_info = self.user_info(endpoints, reply.bearer()).await?;
        // As in Keycloak, the userinfo response replaces the ID token's profile as a whole.
        let mut profile = match &user_info {
            Some(user_info) => (self.kind.read)(user_info, self),
            None => profile::standard(&id_token, self),
        };
        if profile.subject != text(&id_token, "sub") {
            return Err(invalid("the userinfo response is about another subject than the ID token"));
        }
        self.check_hosted_domain(&id_token)?;
        self.check_essential_claim(&id_token)?;
        if self.kind.id == "apple" {
            user_info = Some(social::add_apple_name(&mut profile, parameter(callback.response, "user")));
        }
        let session_state = || reply.tokens.get("session_state").map(str::to_owned);
        profile.session_id = text(&id_token, "sid").or_else(session_state);
        let mut claims = Claims { id_token, user_info: user_info.unwrap_or_default(), ..Claims::default() };
        if self.kind.id == "keycloak-oidc" || self.settings.is_on(broker_config::IS_ACCESS_TOKEN_JWT) {
            const WHAT: &str = "the access token";
            claims.access_token = self.fetched_claims(endpoints, reply.bearer(), WHAT).await?;
            endpoints.check_issuer(&claims.access_token, WHAT)?;
            self.check_times(&claims.access_token, WHAT)?;
        }
        Ok((profile, claims))
    }

    /// Validates the ID token (OpenID Connect Core section 3.1.3.7) and returns its claims.
    async fn verify_id_token(
        &self,
        endpoints: &Endpoints,
        reply: &TokenReply,
        callback: Callback<'_>,
    ) -> Result<JsonObject, UpstreamError> {
        let encoded = reply.tokens.get("id_token").ok_or_else(|| invalid("the response has no ID token"))?;
        let decoded = decode(encoded, ID_TOKEN)?;
        let Some(token) = reply.id_token() else {
            let reason = reply.id_token.as_ref().err().map_or("", String::as_str);
            return Err(invalid(format!("{ID_TOKEN} is malformed: {reason}")));
        };
        let mut keys = Vec::new();
        if self.validates_signatures() {
            let algorithm = token.signing_alg().map_err(|_| invalid("the ID token is not signed"))?;
            let own = self.keys_for(endpoints, encoded).await?;
            keys.push(ProviderKey::new(own, encoded, decoded.header.kid(), algorithm));
        }
        let claims = decoded.claims;
        // The library compares with one issuer, and the settings may list several.
        endpoints.check_issuer(&claims, ID_TOKEN)?;
        // The issuers of a social provider are spellings of one.
        let named = parameter(callback.response, "iss").filter(|_| !self.kind.is_social());
        let expected = named.or(issuer(&claims)).unwrap_or_default();
        let expected = IssuerUrl::new(issuer_urn(expected)).map_err(|error| invalid(error.to_string()))?;
        let client_id = ClientId::new(self.settings.client_id()?.to_owned());
        let earliest = u64::try_from(self.host.now() - self.settings.skew()).unwrap_or_default();
        let mut verifier = IdTokenVerifier::new_public_client(client_id, expected, JsonWebKeySet::new(keys))
            .allow_any_alg()
            .allow_all_jose_types()
            .set_other_audience_verifier_fn(|_| true)
            .set_time_fn(move || (SystemTime::UNIX_EPOCH + Duration::from_secs(earliest)).into());
        if !self.validates_signatures() {
            verifier = verifier.insecure_disable_signature_check();
        }
        let verified = if self.uses_nonce() {
            token.claims(&verifier, &Nonce::new(callback.exchange.nonce.to_owned()))
        } else {
            token.claims(&verifier, |_: Option<&Nonce>| Ok(()))
        };
        verified.map_err(|error| refusal(&error, &claims))?;
        self.check_audience(&claims, ID_TOKEN)?;
        self.check_times(&claims, ID_TOKEN)?;
        self.check_max_age(&claims, callback.parameters)?;
        Ok(claims)
    }

    pub(super) async fn user_info(
        &self,
        endpoints: &Endpoints,
        bearer: &str,
    ) -> Result<Option<JsonObject>, UpstreamError> {
        const WHAT: &str = "the userinfo response";
        // GitLab's ID token has no username.
        let is_disabled = self.settings.is_on(broker_config::DISABLE_USER_INFO) && self.kind.id != "gitlab";
        let Some(url) = endpoints.profile.as_ref().filter(|_| !is_disabled) else { return Ok(None) };
        let mut retries = if self.kind.id == "gitlab" { GITLAB_RETRIES } else { 0 };
        let response = loop {
            match self.get(url, Some(bearer), "the userinfo endpoint").await {
                Err(UpstreamError::Invalid(_)) if retries > 0 => retries -= 1,
                other => break other?,
            }
            tokio::time::sleep(GITLAB_PAUSE).await;
        };
        let media_type =
            response.headers().get(http::header::CONTENT_TYPE).and_then(|value| value.to_str().ok());
        if !media_type.is_some_and(|text| text.to_ascii_lowercase().starts_with("application/jwt")) {
            return object(response.body(), "the userinfo endpoint").map(Some);
        }
        let token = String::from_utf8_lossy(response.body());
        let decrypted = self.decrypted(token.trim(), WHAT)?;
        // A response may be encrypted without being signed (OpenID Connect Core section 5.3.2).
        let unsigned =
            decrypted.as_deref().and_then(|content| jose::lenient::parse_object(content.as_bytes()));
        let claims = match unsigned {
            Some(claims) => claims,
            None => {
                self.fetched_claims(endpoints, decrypted.as_deref().unwrap_or(token.trim()), WHAT).await?
            }
        };
        if claims.contains_key("iss") {
            endpoints.check_issuer(&claims, WHAT)?;
        }
        if claims.contains_key("aud") {
            self.check_audience(&claims, WHAT)?;
        }
        Ok(Some(claims))
    }

    /// Checks that `aud` names this client, and that `azp` names no other.
    pub(super) fn check_audience(&self, claims: &JsonObject, what: &str) -> Result<(), UpstreamError> {
        let client_id = self.settings.client_id()?;
        if !values(claims.get("aud")).iter().any(|audience| audience == client_id) {
            return Err(invalid(format!("{what} has another audience")));
        }
        if claims.get("azp").is_some_and(|party| !party.is_null() && party != client_id) {
            return Err(invalid(format!("{what} was issued to another client (azp)")));
        }
        Ok(())
    }

    /// Checks `exp` and `nbf`, where present.
    pub(super) fn check_times(&self, claims: &JsonObject, what: &str) -> Result<(), UpstreamError> {
        let now = self.host.now();
        let skew = self.settings.skew();
        let time = |name| claims.get(name).filter(|time| !time.is_null()).map(numeric_date);
        if time("exp").is_some_and(|time| time.is_none_or(|time| time <= now - skew)) {
            return Err(invalid(format!("{what} has expired")));
        }
        if time("nbf").is_some_and(|time| time.is_none_or(|time| time > now + skew)) {
            return Err(invalid(format!("{what} is not valid yet")));
        }
        Ok(())
    }

    fn check_max_age(
        &self,
        claims: &JsonObject,
        parameters: &[(String, String)],
    ) -> Result<(), UpstreamError> {
        let Some(max_age) =
            parameter(parameters, "max_age").filter(|_| self.settings.is_on(broker_config::PASS_MAX_AGE))
        else {
            return Ok(());
        };
        let allowed = max_age.parse::<i64>().unwrap_or(0).saturating_add(self.settings.skew() + RETURN_TIME);
        match claims.get("auth_time").and_then(numeric_date) {
            Some(time) if time.saturating_add(allowed) >= self.host.now() => Ok(()),
            _ => Err(invalid("the provider did not authenticate the user within max_age")),
        }
    }

    /// Checks Google's `hd` claim. As in Keycloak, `*` admits every account.
    pub(super) fn check_hosted_domain(&self, claims: &JsonObject) -> Result<(), UpstreamError> {
        let own = text(claims, "hd").unwrap_or_default();
        if self.kind.id != "google"
            || matches!(self.settings.text(broker_config::HOSTED_DOMAIN.key), None | Some("*"))
            || self
                .settings
                .list(broker_config::HOSTED_DOMAIN.key)
                .any(|domain| domain.eq_ignore_ascii_case(&own))
        {
            return Ok(());
        }
        Err(UpstreamError::NotAdmitted("the account is not in a hosted domain of the settings".to_owned()))
    }

    pub(super) fn check_essential_claim(&self, claims: &JsonObject) -> Result<(), UpstreamError> {
        let Some((name, pattern)) = self.settings.essential_claim()? else { return Ok(()) };
        match self.host.matches_any(pattern, &values(claims.get(name))) {
            Some(true) => Ok(()),
            Some(false) => {
                Err(UpstreamError::NotAdmitted(format!("the claim {name:?} has no accepted value")))
            }
            None => Err(misconfigured("claimFilterValue is not a supported regular expression")),
        }
    }
}

/// Returns an ID token with only the fields that the library verifies. [`ProviderKey`] verifies the received token.
///
/// The library refuses a whole token for one claim of a nonstandard type, such as a text in `amr`, or for a `cty`
/// header. Keycloak does not.
pub(super) fn reduced_id_token(encoded: &str) -> Result<CoreIdToken, String> {
    let jose::UnverifiedJws { header, mut claims, .. } =
        decode(encoded, ID_TOKEN).map_err(|error| error.to_string())?;
    claims.retain(|name, _| ["iss", "sub", "aud", "exp", "iat", "nonce"].contains(&name.as_str()));
    let urn = issuer(&claims).map(issuer_urn);
    let subject = text(&claims, "sub");
    claims.extend(urn.map(|urn| ("iss".to_owned(), Value::String(urn))));
    claims.extend(subject.map(|subject| ("sub".to_owned(), Value::String(subject))));
    for name in ["exp", "iat"] {
        if let Some(time) = claims.get(name).and_then(numeric_date) {
            claims.insert(name.to_owned(), time.into());
        }
    }
    let header: JsonObject = ["alg", "kid", "crit"]
        .into_iter()
        .filter_map(|name| Some((name.to_owned(), header.get(name)?.clone())))
        .collect();
    let [header, payload] =
        [header, claims].map(|part| encoding::base64url(Value::Object(part).to_string().as_bytes()));
    format!("{header}.{payload}.").parse::<CoreIdToken>().map_err(|error| error.to_string())
}

/// Returns an issuer as the URL that the library requires. Some providers use a bare host name.
fn issuer_urn(issuer: &str) -> String {
    format!("urn:issuer:{}", encoding::base64url(issuer.as_bytes()))
}

pub(super) fn issuer(claims: &JsonObject) -> Option<&str> {
    claims.get("iss")?.as_str()
}

/// Returns the texts of a claim that has one value or several.
fn values(claim: Option<&Value>) -> Vec<String> {
    let items = claim.map(|claim| claim.as_array().map_or(std::slice::from_ref(claim), Vec::as_slice));
    let items = items.unwrap_or_default().iter().filter(|item| !item.is_null());
    items.map(|item| item.as_str().map_or_else(|| item.to_string(), str::to_owned)).collect()
}

/// Describes the library's error without the values that it quotes from the token.
fn refusal(error: &ClaimsVerificationError, claims: &JsonObject) -> UpstreamError {
    let reason = match error {
        ClaimsVerificationError::InvalidNonce(_) if text(claims, "nonce").is_some() => {
            return UpstreamError::WrongNonce;
        }
        ClaimsVerificationError::SignatureVerification(cause) => {
            return invalid(format!("{ID_TOKEN}: {cause}"));
        }
        ClaimsVerificationError::InvalidNonce(_) => "has no nonce",
        ClaimsVerificationError::Expired(_) => "has expired",
        ClaimsVerificationError::InvalidAudience(_) => "has another audience",
        ClaimsVerificationError::InvalidIssuer(_) => "has another issuer than the authorization response",
        _ => "has a header that is not supported",
    };
    invalid(format!("{ID_TOKEN} {reason}"))
}
