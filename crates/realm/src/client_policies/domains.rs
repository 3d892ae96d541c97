//! Matches the hosts of URLs against trusted domains.

/// Host names, and patterns such as `*.example.org` for a domain and its subdomains. An empty list trusts nothing.
#[derive(Clone, Debug)]
pub(super) struct TrustedDomains(Vec<String>);

impl TrustedDomains {
    pub(super) fn new(domains: Vec<String>) -> Self {
        let domains = domains.into_iter().map(|domain| domain.trim().to_ascii_lowercase());
        Self(domains.filter(|domain| !domain.is_empty()).collect())
    }

    /// Whether one entry matches the hosts of all these URLs.
    pub(super) fn cover(&self, urls: &[&str]) -> bool {
        let hosts: Option<Vec<String>> = urls.iter().copied().map(host).collect();
        hosts.is_some_and(|hosts| self.0.iter().any(|domain| hosts.iter().all(|host| is_in(host, domain))))
    }
}

/// The host that a browser or an outbound request would connect to.
pub fn host(url: &str) -> Option<String> {
    Some(url::Url::parse(url).ok()?.host_str()?.to_ascii_lowercase())
}

fn is_in(host: &str, domain: &str) -> bool {
    match domain.strip_prefix("*.") {
        Some(parent) => host.strip_suffix(parent).is_some_and(|rest| rest.is_empty() || rest.ends_with('.')),
        None => host == domain,
    }
}
