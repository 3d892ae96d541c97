//! Tests the settings and certificates of a SAML provider.

use keyraft_federation::{
    saml::{FailedSamlCheck, SamlCheck, SamlProviderSettings, check_settings},
    upstream::{UpstreamTestFinding, UpstreamTestOutcome, UpstreamTestStep},
};

use crate::{Core, RealmView, saml::MetadataFreshness};

impl Core {
    /// Runs the steps of a connection test. Only a provider with a metadata URL is called.
    pub async fn diagnose_saml_provider(
        &self,
        realm: &RealmView,
        settings: SamlProviderSettings<'_>,
    ) -> [UpstreamTestFinding; 4] {
        let verdict = |outcome, reason: &str| (outcome, reason.to_owned());
        let failed = |refusal: &FailedSamlCheck| {
            (UpstreamTestOutcome::Failed, format!("A login would fail: {refusal}."))
        };
        let complete = check_settings(settings).map_or_else(
            |refusal| failed(&refusal),
            |()| verdict(UpstreamTestOutcome::Passed, "The settings are complete."),
        );
        let url = settings.metadata_url().filter(|_| settings.uses_metadata_url());
        let certificates = match url {
            Some(url) => self.published_certificates(realm, settings, url, MetadataFreshness::Reloaded).await,
            None => Ok(self.unexpired(settings.certificates())),
        };
        let reached = match &certificates {
            _ if url.is_none() => {
                verdict(UpstreamTestOutcome::Skipped, "No metadata is fetched from the provider.")
            }
            Err(refusal) if refusal.check == SamlCheck::Connection => failed(refusal),
            _ => verdict(UpstreamTestOutcome::Passed, "The metadata was read."),
        };
        let keys = match certificates {
            _ if !settings.validates_signatures() => verdict(
                UpstreamTestOutcome::Doubtful,
                "Signatures are not validated, so anyone can forge a login.",
            ),
            Err(refusal) => failed(&refusal),
            Ok(all) if all.is_empty() => {
                verdict(UpstreamTestOutcome::Failed, "There is no unexpired signing certificate.")
            }
            Ok(all) => {
                (UpstreamTestOutcome::Passed, format!("Unexpired signing certificates: {}.", all.len()))
            }
        };
        [
            (UpstreamTestStep::Settings, complete),
            (UpstreamTestStep::Reachability, reached),
            (UpstreamTestStep::Keys, keys),
            (
                UpstreamTestStep::ClientAuthentication,
                verdict(UpstreamTestOutcome::Skipped, "SAML has no client authentication."),
            ),
        ]
        .map(|(step, (outcome, reason))| UpstreamTestFinding { step, outcome, reason })
    }
}
