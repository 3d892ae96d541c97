//! Evaluates the rules by which `auth-conditional-otp-form` skips or demands the OTP.

use std::fmt;

use keyraft_model::{User, setting::flow_config};
use keyraft_realm::{flows::providers::ExecutionConfig, pattern_settings::header_pattern};

use crate::RealmView;

/// A request's headers as `name: value`. Empty unless a rule of the realm reads them.
#[derive(Clone, Default)]
pub struct HeaderLines {
    lines: Vec<String>,
    /// Whether they come from the address of a trusted proxy.
    is_trusted: bool,
}

impl HeaderLines {
    /// Keeps the headers of a request to this realm.
    pub fn read(
        realm: &RealmView,
        headers: impl IntoIterator<Item = (impl AsRef<str>, impl AsRef<[u8]>)>,
        is_trusted: bool,
    ) -> Self {
        let has_rule = |config| {
            [
                flow_config::NO_OTP_REQUIRED_FOR_HEADER_PATTERN.key,
                flow_config::FORCE_OTP_FOR_HEADER_PATTERN.key,
            ]
            .iter()
            .any(|key| ExecutionConfig(Some(config)).filled(key).is_some())
        };
        if !realm.configs.iter().any(has_rule) {
            return Self::default();
        }
        let lines = headers.into_iter().map(|(name, value)| {
            format!("{}: {}", name.as_ref(), String::from_utf8_lossy(value.as_ref()).trim())
        });
        Self { lines: lines.collect(), is_trusted }
    }
}

impl fmt::Debug for HeaderLines {
    /// Hides the lines, which include cookies.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("HeaderLines")
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Vote {
    Skip,
    Force,
}

impl Vote {
    fn parse(text: &str) -> Option<Self> {
        match text {
            "skip" => Some(Self::Skip),
            "force" => Some(Self::Force),
            _ => None,
        }
    }

    /// The vote of a pair of rules, of which the one that skips comes first.
    fn of_pair(skips: bool, forces: bool) -> Option<Self> {
        skips.then_some(Self::Skip).or(forces.then_some(Self::Force))
    }
}

/// The result of the rules for one login.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OtpDecision {
    /// Whether a user who has an OTP device must enter an OTP. The first rule that applies decides.
    pub asks: bool,
    /// Whether a user who has none must set one up. As in Keycloak, a later rule that forces counts here too.
    pub enrols: bool,
}

/// Applies the attribute, role and header rules, and then the default.
///
/// Without `headers`, a header rule that forces applies and one that skips does not. Only the headers of a trusted
/// proxy can skip. Returns `None` if a pattern is invalid or not supported.
pub fn decide(
    config: ExecutionConfig<'_>,
    user: Option<&User>,
    roles: &[&str],
    headers: Option<&HeaderLines>,
) -> Option<OtpDecision> {
    let value = user
        .zip(config.get(flow_config::OTP_CONTROL_ATTRIBUTE.key))
        .and_then(|(user, name)| user.attribute(name));
    let has_role = |key| config.get(key).is_some_and(|name| roles.contains(&name));
    let has_header = |key| {
        let Some(text) = config.filled(key) else { return Some(false) };
        let pattern = header_pattern(text)?;
        let forces = key == flow_config::FORCE_OTP_FOR_HEADER_PATTERN.key;
        // Prevents skipping the OTP with a forged header, sent past the proxy that would remove it.
        Some(headers.map_or(forces, |headers| {
            (forces || headers.is_trusted)
                && headers.lines.iter().any(|line| pattern.test(line).unwrap_or(forces))
        }))
    };
    let votes = [
        value.and_then(|value| Vote::parse(value.trim())),
        Vote::of_pair(has_role(flow_config::SKIP_OTP_ROLE.key), has_role(flow_config::FORCE_OTP_ROLE.key)),
        Vote::of_pair(
            has_header(flow_config::NO_OTP_REQUIRED_FOR_HEADER_PATTERN.key)?,
            has_header(flow_config::FORCE_OTP_FOR_HEADER_PATTERN.key)?,
        ),
    ];
    let first = votes
        .into_iter()
        .flatten()
        .next()
        .or_else(|| Vote::parse(config.get(flow_config::DEFAULT_OTP_OUTCOME.key)?));
    let asks = first != Some(Vote::Skip);
    Some(OtpDecision { asks, enrols: asks || votes.contains(&Some(Vote::Force)) })
}

#[cfg(test)]
mod tests {
    use keyraft_model::AuthenticatorConfig;

    use super::*;

    /// Decides for a user with the role `staff` and the attributes `yes=force` and `no=skip`.
    fn decided(rules: &[(&str, &str)], header: Option<&str>) -> Option<(bool, bool)> {
        let config = rules.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        let config = AuthenticatorConfig { config, ..AuthenticatorConfig::default() };
        let attributes = [("yes", "force"), ("no", " skip ")];
        let attributes =
            attributes.into_iter().map(|(name, value)| (name.to_owned(), vec![value.to_owned()]));
        let user = User { attributes: attributes.collect(), ..User::default() };
        let headers = header.map(|line| HeaderLines { lines: vec![line.to_owned()], is_trusted: true });
        let decision = decide(ExecutionConfig(Some(&config)), Some(&user), &["staff"], headers.as_ref())?;
        Some((decision.asks, decision.enrols))
    }

    const ASKS: Option<(bool, bool)> = Some((true, true));
    const SKIPS: Option<(bool, bool)> = Some((false, false));

    #[test]
    fn conditional_otp_follows_the_first_rule_that_applies() {
        let header = Some("x-zone: office");

        assert_eq!(decided(&[], header), ASKS);
        assert_eq!(decided(&[(flow_config::DEFAULT_OTP_OUTCOME.key, "skip")], header), SKIPS);
        assert_eq!(
            decided(
                &[
                    (flow_config::DEFAULT_OTP_OUTCOME.key, "Skip"),
                    (flow_config::OTP_CONTROL_ATTRIBUTE.key, "other"),
                    (flow_config::SKIP_OTP_ROLE.key, "other")
                ],
                header
            ),
            ASKS
        );
        assert_eq!(
            decided(
                &[(flow_config::OTP_CONTROL_ATTRIBUTE.key, "yes"), (flow_config::SKIP_OTP_ROLE.key, "staff")],
                header
            ),
            ASKS
        );
        assert_eq!(
            decided(
                &[(flow_config::OTP_CONTROL_ATTRIBUTE.key, "no"), (flow_config::FORCE_OTP_ROLE.key, "staff")],
                header
            ),
            Some((false, true))
        );
        assert_eq!(
            decided(
                &[(flow_config::SKIP_OTP_ROLE.key, "staff"), (flow_config::FORCE_OTP_ROLE.key, "staff")],
                header
            ),
            SKIPS
        );
        assert_eq!(
            decided(
                &[
                    (flow_config::FORCE_OTP_ROLE.key, "staff"),
                    (flow_config::NO_OTP_REQUIRED_FOR_HEADER_PATTERN.key, ".*")
                ],
                header
            ),
            ASKS
        );
        assert_eq!(
            decided(
                &[
                    (flow_config::NO_OTP_REQUIRED_FOR_HEADER_PATTERN.key, ".*"),
                    (flow_config::FORCE_OTP_FOR_HEADER_PATTERN.key, ".*")
                ],
                header
            ),
            SKIPS
        );
        assert_eq!(
            decided(
                &[
                    (flow_config::FORCE_OTP_FOR_HEADER_PATTERN.key, ".*"),
                    (flow_config::DEFAULT_OTP_OUTCOME.key, "skip")
                ],
                header
            ),
            ASKS
        );
    }

    #[test]
    fn conditional_otp_header_rules_match_whole_lines_and_fail_closed() {
        let skip = [(flow_config::NO_OTP_REQUIRED_FOR_HEADER_PATTERN.key, "X-Zone: (office|vpn)")];

        assert_eq!(decided(&skip, Some("x-zone: VPN")), SKIPS);
        assert_eq!(decided(&skip, Some("x-zone: office2")), ASKS);
        assert_eq!(decided(&skip, Some("referer: x-zone: office")), ASKS);
        assert_eq!(decided(&skip, None), ASKS);
        assert_eq!(
            decided(
                &[
                    (flow_config::FORCE_OTP_FOR_HEADER_PATTERN.key, "X-Zone: .*"),
                    (flow_config::DEFAULT_OTP_OUTCOME.key, "skip")
                ],
                None
            ),
            ASKS
        );
        assert_eq!(
            decided(
                &[
                    (flow_config::FORCE_OTP_FOR_HEADER_PATTERN.key, ""),
                    (flow_config::DEFAULT_OTP_OUTCOME.key, "skip")
                ],
                None
            ),
            SKIPS
        );
        for pattern in ["[", "(.{1000}){1000}"] {
            assert_eq!(
                decided(
                    &[
                        (flow_config::FORCE_OTP_FOR_HEADER_PATTERN.key, pattern),
                        (flow_config::DEFAULT_OTP_OUTCOME.key, "skip")
                    ],
                    Some("a: b")
                ),
                None,
                "{pattern}"
            );
        }
    }
}
