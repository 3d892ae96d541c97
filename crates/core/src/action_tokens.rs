//! Links that are mailed: what they let somebody do, for how long, and that each works once.
//!
//! A link is a token of its own kind, signed with the realm's HMAC key, in Keycloak's shape. It is bound to the
//! address that it was sent to and names the login that asked for it (`asid`), so that the browser that asked
//! simply goes on and any other one is asked first. Each is taken once, by its `nonce`, when something is done
//! with it: looking at it, as mail scanners do, takes nothing. An invitation's link is taken with the invitation's row.
//!
//! A link that can set a password is also bound to the password that the user had when it was issued (`pwv`). All of a
//! user's outstanding reset links share one `nonce`, so using any of them spends the others.

use keyraft_cluster::command::{OnceKey, OnceKind};
use keyraft_crypto::{digest, encoding, jose, keys::Algorithm, random};
use keyraft_model::{
    Credential, DurationMs, Invitation, OrganizationId, Realm, UnixMs, User, UserId,
    action_id::UPDATE_PASSWORD, credential_type::PASSWORD,
    realm_attribute::USER_ACTION_TOKEN_LIFESPAN_PREFIX,
};
use serde::{Deserialize, Serialize};

use crate::{Core, Error, RealmView, sessions::predates_epoch};

/// How much longer than its link the marker stays that it was used.
const OUTLIVES_SECS: i64 = 86_400;

/// The most shared nonces that are tried for one password. After that, each reset link keeps its random one.
const MAX_SHARED_NONCES: u32 = 100;

/// What a link is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// Whoever forgot his password asked for it.
    ResetCredentials,
    /// The address is confirmed by it.
    VerifyEmail,
    /// An administrator asks for actions.
    ExecuteActions,
    /// An administrator asks somebody to become a member of an organization.
    JoinOrganization,
}

impl Purpose {
    const ALL: [Self; 4] =
        [Self::ResetCredentials, Self::VerifyEmail, Self::ExecuteActions, Self::JoinOrganization];

    /// Keycloak's name: the token's `typ`, and the end of the realm attribute with its lifespan.
    pub fn name(self) -> &'static str {
        match self {
            Self::ResetCredentials => "reset-credentials",
            Self::VerifyEmail => "verify-email",
            Self::ExecuteActions => "execute-actions",
            Self::JoinOrganization => "ORGIVT",
        }
    }

    fn parse(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|purpose| purpose.name() == name)
    }

    /// How long a link of a user's own asking works: the realm's setting for this purpose, else for all.
    pub fn lifespan(self, realm: &Realm) -> DurationMs {
        let own = realm.attribute(&format!("{USER_ACTION_TOKEN_LIFESPAN_PREFIX}{}", self.name()));
        let secs = own.and_then(|secs| secs.parse().ok()).filter(|secs| *secs > 0);
        DurationMs::from_secs(secs.unwrap_or(realm.action_token_generated_by_user_lifespan))
    }
}

/// The claims of a link, in Keycloak's order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ActionToken {
    /// Unix seconds when it is void.
    pub exp: i64,
    /// Unix seconds when it was made.
    pub iat: i64,
    /// Its id; of an invitation's link the invitation's.
    pub jti: String,
    /// The realm's issuer.
    pub iss: String,
    /// The realm's issuer: nobody else takes it.
    pub aud: String,
    /// The user's id; empty where somebody is invited who has no account.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub sub: String,
    /// [`Purpose::name`].
    pub typ: String,
    /// The `client_id` that the way leads back to.
    pub azp: String,
    /// What is taken once; a link that was confirmed shares it with the one that was mailed.
    pub nonce: String,
    /// The login in progress that goes on with it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub asid: Option<String>,
    /// The address that it was sent to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub eml: Option<String>,
    /// The login in progress that asked, in a link that another browser confirmed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub oasid: Option<String>,
    /// Actions that an administrator asks for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rqac: Option<Vec<String>>,
    /// Where the way leads in the end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reduri: Option<String>,
    /// The organization that somebody is invited to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub org_id: Option<OrganizationId>,
    /// The version of the password that the link may replace; set by [`ActionToken::sign`]. Keycloak has no such claim.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pwv: Option<String>,
}

/// Why a link does nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Unusable {
    /// Not ours, of another realm, or changed.
    Invalid,
    /// It was good.
    Expired(Box<ActionToken>),
}

impl ActionToken {
    /// A link for a user, of the realm that `issuer` names.
    pub fn new(
        purpose: Purpose,
        issuer: &str,
        user: &User,
        client_id: &str,
        now: UnixMs,
        lifespan: DurationMs,
    ) -> Self {
        Self {
            exp: now.plus(lifespan).secs(),
            iat: now.secs(),
            jti: random::uuid(),
            iss: issuer.to_owned(),
            aud: issuer.to_owned(),
            sub: user.id.to_string(),
            typ: purpose.name().to_owned(),
            azp: client_id.to_owned(),
            nonce: random::uuid(),
            asid: None,
            eml: user.email.clone(),
            oasid: None,
            rqac: None,
            reduri: None,
            org_id: None,
            pwv: None,
        }
    }

    /// The link of an invitation, for a user or for somebody who will be one; it leads to `redirect_uri` in the end.
    pub fn invitation(
        issuer: &str,
        invitation: &Invitation,
        user: Option<&User>,
        client_id: &str,
        redirect_uri: &str,
    ) -> Self {
        let nobody = User::default();
        let (user, lifespan) = (user.unwrap_or(&nobody), invitation.expires.since(invitation.sent));
        Self {
            jti: invitation.id.to_string(),
            eml: Some(invitation.email.clone()),
            reduri: Some(redirect_uri.to_owned()),
            org_id: Some(invitation.organization.clone()),
            ..Self::new(Purpose::JoinOrganization, issuer, user, client_id, invitation.sent, lifespan)
        }
    }

    /// What it is for.
    ///
    /// # Panics
    /// Never: [`ActionToken::read`] lets no other name in.
    pub fn purpose(&self) -> Purpose {
        Purpose::parse(&self.typ).expect("only known names are made or read")
    }

    /// The text of the link's `key`. A link that can set a password is bound to the user's current one.
    ///
    /// That may read the database, so sign a reset link after the response, whose timing must not reveal the account.
    ///
    /// # Errors
    /// As [`Core::sign_for_itself`].
    pub async fn sign(&self, core: &Core, realm: &RealmView) -> Result<String, Error> {
        if self.pwv.is_some() || !self.sets_password() {
            return core.sign_for_itself(realm, self).await;
        }
        let user = UserId::from(self.sub.as_str());
        let version = password_version(&core.credentials(&realm.realm.id, &user).await?);
        let mut bound = self.clone();
        // A confirmed link (`oasid`) must keep the nonce of the one that was mailed.
        if self.purpose() == Purpose::ResetCredentials && self.oasid.is_none() {
            let view = core.sessions.view().await?;
            let mut shared = (0..MAX_SHARED_NONCES)
                .map(|number| Self { nonce: shared_nonce(&user, &version, number), ..self.clone() });
            bound = shared.find(|link| !view.is_taken(&link.ticket().once(realm, &user))).unwrap_or(bound);
        }
        bound.pwv = Some(version);
        core.sign_for_itself(realm, &bound).await
    }

    fn sets_password(&self) -> bool {
        self.purpose() == Purpose::ResetCredentials
            || self.rqac.iter().flatten().any(|action| action == UPDATE_PASSWORD)
    }

    /// Whether the password was set or removed since the link was issued.
    fn is_superseded(&self, credentials: &[Credential]) -> bool {
        match &self.pwv {
            Some(version) => *version != password_version(credentials),
            // Issued by an earlier release. Within the second of `iat` the order is unknown, and the link stays valid.
            None => passwords(credentials).any(|password| UnixMs(password.created_date).secs() > self.iat),
        }
    }

    /// Reads a link's `key`: signed by this realm, for this realm, of a known purpose, and not too old.
    ///
    /// # Errors
    /// [`Unusable`].
    pub fn read(realm: &RealmView, issuer: &str, key: &str, now: UnixMs) -> Result<Self, Unusable> {
        let keys = realm.keys.verifying(Algorithm::HS512);
        let verified = jose::verify(keys, &[Algorithm::HS512], key).map_err(|_| Unusable::Invalid)?;
        let token: Self = verified.into_claims().map_err(|_| Unusable::Invalid)?;
        // The kind decides before anything else: an identity cookie is signed with the same key.
        let is_ours = Purpose::parse(&token.typ).is_some() && token.iss == issuer && token.aud == issuer;
        if !is_ours {
            return Err(Unusable::Invalid);
        }
        if now.secs() >= token.exp { Err(Unusable::Expired(Box::new(token))) } else { Ok(token) }
    }

    /// What is taken when it is used.
    pub fn ticket(&self) -> Ticket {
        Ticket { id: digest::sha256(format!("{}|{}", self.typ, self.nonce).as_bytes()), exp: self.exp }
    }
}

fn passwords(credentials: &[Credential]) -> impl Iterator<Item = &Credential> {
    credentials.iter().filter(|credential| credential.kind == PASSWORD)
}

/// Changes whenever a password is set or removed. A hash upgrade keeps the credential's id and date, and so the version.
fn password_version(credentials: &[Credential]) -> String {
    let parts: Vec<_> =
        passwords(credentials).map(|held| format!("{}|{}", held.id, held.created_date)).collect();
    encoding::base64url(&digest::sha256(parts.join("|").as_bytes())[..12])
}

/// The nonce of the reset links issued after `number` of them were used without changing the password.
///
/// It is formatted as a UUID, like Keycloak's. It need not be secret, because the link is signed.
fn shared_nonce(user: &UserId, version: &str, number: u32) -> String {
    let hex = encoding::hex(&digest::sha256(format!("{user}|{version}|{number}").as_bytes()));
    [&hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..32]].join("-")
}

/// What of a link is taken once. Small, so that a login in progress can carry it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ticket {
    id: [u8; 32],
    /// Unix seconds when the link is void.
    exp: i64,
}

impl Ticket {
    fn once(&self, realm: &RealmView, user: &UserId) -> OnceKey {
        let owner = user.to_string();
        OnceKey { kind: OnceKind::ActionToken, realm: realm.realm.id.clone(), owner, id: self.id }
    }
}

impl Core {
    /// Whether a link was used, was superseded by a password change, or was issued before the Raft log was lost.
    ///
    /// # Errors
    /// [`Error::Unavailable`].
    pub async fn is_link_spent(&self, realm: &RealmView, token: &ActionToken) -> Result<bool, Error> {
        // The database knows whether an invitation was used.
        if token.purpose() == Purpose::JoinOrganization {
            return Ok(false);
        }
        let (view, user) = (self.sessions.view().await?, UserId::from(token.sub.as_str()));
        if view.is_taken(&token.ticket().once(realm, &user))
            || predates_epoch(&view, UnixMs::from_secs(token.iat))
        {
            return Ok(true);
        }
        Ok(token.sets_password() && token.is_superseded(&self.credentials(&realm.realm.id, &user).await?))
    }

    /// Uses a user's link up; says whether this was the first time.
    ///
    /// `opened` is when [`Core::is_link_spent`] accepted the link. If the Raft log was lost since, the link is refused.
    ///
    /// # Errors
    /// [`Error::Busy`], [`Error::Unavailable`].
    pub async fn take_link(
        &self,
        realm: &RealmView,
        user: &UserId,
        ticket: &Ticket,
        opened: UnixMs,
    ) -> Result<bool, Error> {
        let now = self.sessions.view().await?.now();
        // A page that a link led to outlives it: the marker has to outlive the page (a day at the most).
        let left = ticket.exp.saturating_sub(now.secs()).max(0).saturating_add(OUTLIVES_SECS);
        self.sessions.take_issued(ticket.once(realm, user), opened, DurationMs::from_secs(left)).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reset_link_without_a_password_version_is_superseded_by_a_later_second() {
        let (user, issued) = (User::default(), UnixMs(10_500));
        let link =
            ActionToken::new(Purpose::ResetCredentials, "iss", &user, "shop", issued, DurationMs(60_000));
        let held = |kind: &str, created_date| {
            [Credential { kind: kind.into(), created_date, ..Credential::default() }]
        };

        assert!(!link.is_superseded(&held(PASSWORD, 10_999)));
        assert!(link.is_superseded(&held(PASSWORD, 11_000)));
        assert!(!link.is_superseded(&held("otp", 11_000)));
    }
}
