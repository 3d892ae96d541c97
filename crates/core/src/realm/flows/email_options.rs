//! Reads and validates the configuration of `keyraft-email-code` and `keyraft-email-link`.

use keyraft_model::{DurationMs, HasSettings as _, setting::flow_config};

use crate::realm::flows::providers::Config;

/// The configuration of one execution.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EmailOptions {
    /// The time for which a code or link is valid.
    pub lifespan: DurationMs,
    /// The number of digits of a code.
    pub code_length: u8,
    /// The time before another email can be requested.
    pub resend_cooldown: DurationMs,
}

impl EmailOptions {
    /// Reads a configuration. A missing or blank value selects the default.
    ///
    /// # Errors
    /// A sentence that names the invalid key and its range.
    pub fn of(config: Config<'_>) -> Result<Self, String> {
        let number = |setting| config.checked::<i64>(setting).map_err(|wrong| wrong.to_string());
        Ok(Self {
            lifespan: DurationMs::from_secs(number(flow_config::EMAIL_LIFESPAN)?),
            code_length: u8::try_from(number(flow_config::EMAIL_CODE_LENGTH)?)
                .map_err(|error| error.to_string())?,
            resend_cooldown: DurationMs::from_secs(number(flow_config::EMAIL_RESEND_COOLDOWN)?),
        })
    }
}

#[cfg(test)]
mod tests {
    use keyraft_model::AuthenticatorConfig;

    use super::*;
    use crate::realm::flows::catalog;

    fn read(key: &str, value: &str) -> Result<EmailOptions, String> {
        let mut config = AuthenticatorConfig::default();
        config.config.insert(key.to_owned(), value.to_owned());
        EmailOptions::of(Config(Some(&config)))
    }

    #[test]
    fn email_options_are_accepted_only_within_their_bounds() {
        for (key, min, max) in [
            (flow_config::EMAIL_LIFESPAN.key, 30, 1_800),
            (flow_config::EMAIL_CODE_LENGTH.key, 6, 10),
            (flow_config::EMAIL_RESEND_COOLDOWN.key, 0, 600),
        ] {
            let accepted =
                [min - 1, min, max, max + 1].map(|value: i32| read(key, &value.to_string()).is_ok());

            assert_eq!(accepted, [false, true, true, false], "{key}");
            assert!(read(key, "5m").is_err_and(|rule| rule.starts_with(key)));
        }
    }

    #[test]
    fn email_option_defaults_match_the_catalog() {
        for id in ["keyraft-email-code", "keyraft-email-link"] {
            for setting in catalog::find(id).unwrap().settings {
                assert_eq!(
                    read(setting.key, &setting.initial.unwrap().text()),
                    EmailOptions::of(Config(None))
                );
            }
        }
    }
}
