//! Reads and validates the options of the codes and links that are sent by email or SMS.

use keyraft_model::{
    DurationMs, HasSettings, Setting,
    setting::{InvalidNumber, flow_config},
};

use crate::flows::providers::ExecutionConfig;

const MAX_GUESSES: u8 = 5;

/// The properties of a code or link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CodeOptions {
    /// The time for which a code or link is valid.
    pub lifespan: DurationMs,
    /// The number of digits of a code.
    pub code_length: u8,
    /// The time before another one can be requested.
    pub resend_cooldown: DurationMs,
    /// The number of guesses at one code.
    pub guesses: u8,
}

impl CodeOptions {
    /// Reads the configuration of an email step. A missing or blank value selects the default.
    ///
    /// # Errors
    /// A sentence that names the invalid key and its range.
    pub fn of_email(config: ExecutionConfig<'_>) -> Result<Self, String> {
        let settings =
            [flow_config::EMAIL_LIFESPAN, flow_config::EMAIL_CODE_LENGTH, flow_config::EMAIL_RESEND_COOLDOWN];
        Self::read(&config, &settings).map_err(|wrong| wrong.to_string())
    }

    pub(crate) fn read(
        config: &impl HasSettings,
        &[lifespan, code_length, resend_cooldown]: &[Setting<i64>; 3],
    ) -> Result<Self, InvalidNumber> {
        Ok(Self {
            lifespan: DurationMs::from_secs(config.checked(lifespan)?),
            code_length: u8::try_from(config.checked(code_length)?).expect("the setting's range fits a byte"),
            resend_cooldown: DurationMs::from_secs(config.checked(resend_cooldown)?),
            guesses: MAX_GUESSES,
        })
    }
}

#[cfg(test)]
mod tests {
    use keyraft_model::AuthenticatorConfig;

    use super::*;
    use crate::flows::catalog;

    fn read(key: &str, value: &str) -> Result<CodeOptions, String> {
        let mut config = AuthenticatorConfig::default();
        config.config.insert(key.to_owned(), value.to_owned());
        CodeOptions::of_email(ExecutionConfig(Some(&config)))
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
                    CodeOptions::of_email(ExecutionConfig(None))
                );
            }
        }
    }
}
