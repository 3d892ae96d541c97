//! Tests the settings and certificates of a SAML provider.

use keyraft_federation::{
    saml::{Check, Refusal, Settings, check_settings},
    upstream::{Finding, Outcome, Step},
};

use crate::{Core, RealmView, saml::Freshness};

impl Core {
    /// Runs the steps of a connection test. Only a provider with a metadata URL is called.
    pub async fn diagnose_saml_provider(&self, realm: &RealmView, settings: Settings<'_>) -> [Finding; 4] {
        let verdict = |outcome, reason: &str| (outcome, reason.to_owned());
        let failed = |refusal: &Refusal| (Outcome::Failed, format!("A login would fail: {refusal}."));
        let complete = check_settings(settings).map_or_else(
            |refusal| failed(&refusal),
            |()| verdict(Outcome::Passed, "The settings are complete."),
        );
        let url = settings.metadata_url().filter(|_| settings.uses_metadata_url());
        let certificates = match url {
            Some(url) => self.published_certificates(realm, settings, url, Freshness::Reloaded).await,
            None => Ok(self.unexpired(settings.certificates())),
        };
        let reached = match &certificates {
            _ if url.is_none() => verdict(Outcome::Skipped, "No metadata is fetched from the provider."),
            Err(refusal) if refusal.check == Check::Connection => failed(refusal),
            _ => verdict(Outcome::Passed, "The metadata was read."),
        };
        let keys = match certificates {
            _ if !settings.validates_signatures() => {
                verdict(Outcome::Doubtful, "Signatures are not validated, so anyone can forge a login.")
            }
            Err(refusal) => failed(&refusal),
            Ok(all) if all.is_empty() => {
                verdict(Outcome::Failed, "There is no unexpired signing certificate.")
            }
            Ok(all) => (Outcome::Passed, format!("Unexpired signing certificates: {}.", all.len())),
        };
        [
            (Step::Settings, complete),
            (Step::Reachability, reached),
            (Step::Keys, keys),
            (Step::ClientAuthentication, verdict(Outcome::Skipped, "SAML has no client authentication.")),
        ]
        .map(|(step, (outcome, reason))| Finding { step, outcome, reason })
    }
}
