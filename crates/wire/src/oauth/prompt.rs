//! The `prompt` parameter (OpenID Connect Core 3.1.2.1), which controls user interaction.

/// The values of `prompt`. Unknown values are ignored, as in Keycloak.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "the parameter's values combine freely")]
pub struct Prompt {
    /// No user interaction is allowed.
    pub none: bool,
    /// The user must authenticate again.
    pub login: bool,
    /// The user must consent again.
    pub consent: bool,
    /// The user wants to register.
    pub create: bool,
    /// The user wants to choose the account.
    pub select_account: bool,
}

impl Prompt {
    /// Parses the parameter.
    pub fn parse(text: &str) -> Self {
        let mut prompt = Self::default();
        for word in text.split(' ') {
            match word {
                "none" => prompt.none = true,
                "login" => prompt.login = true,
                "consent" => prompt.consent = true,
                "create" => prompt.create = true,
                "select_account" => prompt.select_account = true,
                _ => {}
            }
        }
        prompt
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn known_prompt_values_combine_and_unknown_ones_are_ignored() {
        let prompt = Prompt::parse("login foo consent");

        assert_eq!(prompt, Prompt { login: true, consent: true, ..Prompt::default() });
        assert_eq!(Prompt::parse(""), Prompt::default());
    }
}
