//! Private CAs for outbound connections.

#![expect(clippy::disallowed_methods, reason = "runs before anything is served")]

use std::{
    io::Read as _,
    path::{Path, PathBuf},
};

use rustls::{
    RootCertStore,
    pki_types::{CertificateDer, pem::PemObject as _},
};

use super::{Problem, keycloak::ignored::Ignored, section::section};

const KUBERNETES: [&str; 2] = [
    "/var/run/secrets/kubernetes.io/serviceaccount/ca.crt",
    "/var/run/secrets/kubernetes.io/serviceaccount/service-ca.crt",
];
const MAX_FILE: usize = 4 << 20;
const MAX_DEPTH: usize = 8;

section! {
    /// Certificates that outbound HTTPS, LDAP and SMTP connections trust in addition to the system's CAs.
    pub Truststore in "truststore" {
        /// Comma-separated files with CA or server certificates in PEM or DER, or folders that contain such files.
        ///
        /// These CAs, but not the system's, also vouch for WebAuthn attestation.
        ///
        /// `conf/truststores` in `keycloak_home` is always read. A file may have 4 MiB, and folders are read 8 levels
        /// deep. PKCS #12 and JKS files are ignored with a warning.
        ///
        /// No default. Env `KEYRAFT_TRUSTSTORE_PATHS`, Keycloak's `KC_TRUSTSTORE_PATHS`.
        paths: Vec<PathBuf> = "TRUSTSTORE_PATHS" / "KC_TRUSTSTORE_PATHS", "";

        /// Trust `ca.crt` and `service-ca.crt` of the Kubernetes service account, if it is mounted.
        ///
        /// Default `true`. Env `KEYRAFT_TRUSTSTORE_KUBERNETES_ENABLED`, Keycloak's
        /// `KC_TRUSTSTORE_KUBERNETES_ENABLED`.
        kubernetes_enabled: bool = "TRUSTSTORE_KUBERNETES_ENABLED" / "KC_TRUSTSTORE_KUBERNETES_ENABLED", "true";
    }
}

/// The result of reading the truststore.
#[derive(Default)]
pub(super) struct Trusted {
    pub(super) roots: Vec<CertificateDer<'static>>,
    pub(super) ignored: Vec<Ignored>,
    pub(super) problems: Vec<Problem>,
}

impl Truststore {
    /// Reads the certificates.
    pub(super) fn load(&self, keycloak_home: Option<&Path>) -> Trusted {
        let mut trusted = Trusted::default();
        let kubernetes = KUBERNETES.iter().filter(|_| self.kubernetes_enabled).map(PathBuf::from);
        let implicit = keycloak_home.map(|home| home.join("conf/truststores")).into_iter().chain(kubernetes);
        // The operator did not name these, so one that cannot be read does not stop the start.
        for path in implicit.filter(|path| path.exists()) {
            trusted.add(&path, 0);
        }
        let unreadable = std::mem::take(&mut trusted.problems);
        trusted
            .ignored
            .extend(unreadable.iter().map(|problem| Ignored::new(&problem.setting, &problem.message)));
        for path in &self.paths {
            trusted.add(path, 0);
        }
        trusted
    }
}

impl Trusted {
    fn add(&mut self, path: &Path, depth: usize) {
        if let Err(error) = self.try_add(path, depth) {
            let remedy = "Specify readable files with CA certificates in PEM, or folders of them.";
            self.problems.push(Problem::new(
                "truststore.paths",
                format!("{}: {error}", path.display()),
                remedy,
            ));
        }
    }

    fn try_add(&mut self, path: &Path, depth: usize) -> anyhow::Result<()> {
        if path.is_dir() {
            for entry in std::fs::read_dir(path)?.take_while(|_| depth < MAX_DEPTH) {
                self.add(&entry?.path(), depth + 1);
            }
            return Ok(());
        }
        anyhow::ensure!(path.metadata()?.is_file(), "not a file");
        if path
            .extension()
            .is_some_and(|end| ["p12", "pfx", "pkcs12", "jks"].iter().any(|it| end.eq_ignore_ascii_case(it)))
        {
            let reason = "export its certificates as PEM, for example with `keytool -list -rfc`";
            self.ignored.push(Ignored::new(&path.display().to_string(), reason));
            return Ok(());
        }
        let mut bytes = Vec::new();
        std::fs::File::open(path)?.take(MAX_FILE as u64 + 1).read_to_end(&mut bytes)?;
        anyhow::ensure!(bytes.len() <= MAX_FILE, "larger than 4 MiB");
        let is_valid = |root: &CertificateDer<'_>| RootCertStore::empty().add(root.clone()).is_ok();
        let mut found: Vec<_> = CertificateDer::pem_slice_iter(&bytes).collect::<Result<_, _>>()?;
        anyhow::ensure!(found.iter().all(is_valid), "a certificate is malformed");
        found.extend(Some(CertificateDer::from(bytes)).filter(is_valid));
        // Folders may hold other files, such as a README.
        anyhow::ensure!(!found.is_empty() || depth > 0, "no certificate");
        for root in found {
            if !self.roots.contains(&root) {
                self.roots.push(root);
            }
        }
        Ok(())
    }
}
