//! A certificate for test servers, signed by a private CA.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::Result;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::crypto::aws_lc_rs::{default_provider, sign::any_supported_type};
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _};
use tokio_rustls::rustls::sign::{CertifiedKey, SingleCertAndKey};
use tokio_rustls::rustls::{ALL_VERSIONS, ServerConfig, SupportedProtocolVersion, version::TLS12};

/// A server certificate for `127.0.0.1` and `localhost`, with its key and CA.
#[derive(Debug)]
pub struct Certificate {
    authority: String,
    chain: Vec<CertificateDer<'static>>,
    key: Vec<u8>,
    /// The certificate and its key as PEM.
    pem: [String; 2],
    versions: Vec<&'static SupportedProtocolVersion>,
}

impl Certificate {
    /// Creates a CA and a certificate signed by it.
    ///
    /// # Errors
    /// No key could be made.
    pub fn new() -> Result<Self> {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let authority = CertifiedIssuer::self_signed(params, KeyPair::generate()?)?;
        let key = KeyPair::generate()?;
        let names = vec!["127.0.0.1".to_owned(), "localhost".to_owned()];
        let leaf = CertificateParams::new(names)?.signed_by(&key, &authority)?;
        Ok(Self {
            authority: authority.pem(),
            chain: vec![leaf.der().clone()],
            key: key.serialize_der(),
            pem: [leaf.pem(), key.serialize_pem()],
            versions: ALL_VERSIONS.to_vec(),
        })
    }

    /// Reads a certificate, which stands in for its CA, and a key that need not be its own.
    ///
    /// # Errors
    /// A file is not PEM.
    pub fn read(certificate: &Path, key: &Path) -> Result<Self> {
        let pem = [std::fs::read_to_string(certificate)?, std::fs::read_to_string(key)?];
        Ok(Self {
            authority: pem[0].clone(),
            chain: vec![CertificateDer::from_pem_slice(pem[0].as_bytes())?],
            key: PrivateKeyDer::from_pem_slice(pem[1].as_bytes())?.secret_der().to_vec(),
            pem,
            versions: ALL_VERSIONS.to_vec(),
        })
    }

    /// Limits its acceptors to TLS 1.2.
    #[must_use]
    pub fn only_tls12(self) -> Self {
        Self { versions: vec![&TLS12], ..self }
    }

    /// Writes the CA certificate, as PEM, into `folder`.
    ///
    /// # Errors
    /// It cannot be written.
    pub fn write_authority(&self, folder: &Path) -> Result<PathBuf> {
        let path = folder.join("authority.pem");
        std::fs::write(&path, &self.authority)?;
        Ok(path)
    }

    /// Writes `authority.pem`, `certificate.pem` and `key.pem` into `folder`, for a server in another process.
    ///
    /// # Errors
    /// The folder is not writable.
    pub fn write_all(&self, folder: &Path) -> Result<()> {
        self.write_authority(folder)?;
        std::fs::write(folder.join("certificate.pem"), &self.pem[0])?;
        Ok(std::fs::write(folder.join("key.pem"), &self.pem[1])?)
    }

    /// Returns a TLS acceptor with this certificate.
    ///
    /// # Errors
    /// The key is not supported.
    pub fn acceptor(&self) -> Result<TlsAcceptor> {
        let key = PrivateKeyDer::try_from(self.key.clone()).map_err(anyhow::Error::msg)?;
        let certified =
            SingleCertAndKey::from(CertifiedKey::new(self.chain.clone(), any_supported_type(&key)?));
        let config = ServerConfig::builder_with_provider(Arc::new(default_provider()))
            .with_protocol_versions(&self.versions)?
            .with_no_client_auth()
            .with_cert_resolver(Arc::new(certified));
        Ok(TlsAcceptor::from(Arc::new(config)))
    }
}
