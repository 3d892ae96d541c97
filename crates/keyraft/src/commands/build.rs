//! `keyraft build`: succeeds, so that scripts for Keycloak's build step keep working.

use super::config::warn;
use crate::{
    cli::{Settings, print_line},
    config::{
        Config, Mode, Problems,
        sources::{Origin, fields},
    },
};

/// Runs `keyraft build`.
pub(super) fn run(settings: Settings) -> anyhow::Result<()> {
    let loaded = Config::read(Mode::Dev, &settings.sources());
    // Keycloak stores these for `start --optimized`, which would otherwise run without them unnoticed.
    let unsupported = loaded.unsupported_options();
    if !unsupported.is_empty() {
        return Err(Problems(unsupported).into());
    }
    warn(&loaded.warnings);
    let origins = fields().map(|field| loaded.values.origin(&field.key()));
    let transient = origins.filter(|origin| !matches!(origin, Origin::File(..) | Origin::Default));
    let mut provided: Vec<_> =
        transient.map(|origin| origin.to_string()).filter(|name| !name.starts_with("KEYRAFT_")).collect();
    provided.extend(loaded.config.feature_options());
    if !provided.is_empty() {
        warn(&[format!("`build` stores no options; `start` needs these too: {}", provided.join(", "))]);
    }
    print_line("Keyraft has no build step.");
    Ok(())
}
