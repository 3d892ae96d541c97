//! Sends authenticated requests to an application, through the outbound guard.

use http::{HeaderValue, header};
use keyraft_crypto::Secret;

use super::{Answer, Call, Subject};
use crate::{
    Core, Error, RealmView,
    realm::provisioning::Settings,
    services::{
        access_tokens::{TokenClient, TokenError},
        outbound::OutboundError,
        signed_requests::describe,
        webhooks::request::{self, Outcome},
    },
};

/// An application and the realm whose vault has its secret.
#[derive(Clone, Copy)]
pub(crate) struct Connection<'a> {
    pub(crate) core: &'a Core,
    pub(crate) realm: &'a RealmView,
    pub(crate) settings: &'a Settings,
}

impl Connection<'_> {
    /// Sends one request. Without an answer, the outcome has the reason.
    pub(super) async fn send(
        self,
        subject: &Subject,
        call: Call<'_>,
    ) -> Result<(Outcome, Option<Answer>), Error> {
        let protocol = super::protocol(self.core)?;
        let credentials = self.credentials().await;
        let now = self.core.cluster.view().await?.now();
        let (authorization, token_client) = match credentials {
            Ok(credentials) => credentials,
            Err(reason) => return Ok((Outcome::unsent(now, reason), None)),
        };
        let Ok(mut request) = protocol.request(&self.settings.url, subject, call) else {
            return Ok((Outcome::unsent(now, describe(&OutboundError::NotHttp)), None));
        };
        request.headers_mut().insert(header::AUTHORIZATION, authorization);
        let (mut outcome, body) = request::exchange(self.core, request, now).await;
        let Some(status) = outcome.attempt.status else { return Ok((outcome, None)) };
        if let Some(client) = token_client.filter(|_| status == 401) {
            self.core.provisioning_tokens.forget(&self.realm.id, &client);
        }
        let answer = protocol.answer(subject, call, status, &body);
        outcome.attempt.error = answer.as_ref().err().cloned();
        Ok((outcome, answer.ok()))
    }

    /// Looks for a user, and a group if those are sent, with a random name. Returns the last outcome.
    pub(crate) async fn test(self) -> Result<Outcome, Error> {
        let name = keyraft_crypto::random::uuid();
        let (outcome, answer) = self.send(&Subject::User(name.as_str().into()), Call::Find(&name)).await?;
        if answer.is_none() || !self.settings.groups {
            return Ok(outcome);
        }
        Ok(self.send(&Subject::Group(name.as_str().into()), Call::Find(&name)).await?.0)
    }

    /// Returns the value of `Authorization`, and the client that obtained its token.
    async fn credentials(self) -> Result<(HeaderValue, Option<TokenClient>), String> {
        let settings = self.settings;
        let secret =
            self.core.vault.resolve(&self.realm.name, &settings.secret).map_err(|error| error.to_string())?;
        if settings.token_url.is_empty() {
            return Ok((bearer(&secret)?, None));
        }
        let client = TokenClient {
            url: settings.token_url.clone(),
            scope: Some(settings.token_scope.clone()).filter(|scope| !scope.is_empty()),
            id: settings.token_client_id.clone(),
            secret,
        };
        match self.core.provisioning_tokens.get(&self.realm.id, &client).await {
            Ok(token) => Ok((bearer(&token)?, Some(client))),
            Err(TokenError::Request(cause)) => Err(format!("the token request failed: {}", describe(&cause))),
            Err(unusable) => Err(unusable.to_string()),
        }
    }
}

fn bearer(token: &Secret) -> Result<HeaderValue, String> {
    let value = HeaderValue::try_from(format!("Bearer {}", token.expose()));
    let mut value = value.map_err(|_| "the token contains a control character, such as a line break")?;
    value.set_sensitive(true);
    Ok(value)
}
