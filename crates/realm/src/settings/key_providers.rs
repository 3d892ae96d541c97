//! The providers of realm keys.

use keyraft_model::{ProviderDescriptor, setting::key_config as config, settings};

/// The providers, the most used first.
pub const KEY_PROVIDERS: &[ProviderDescriptor] = &[
    ProviderDescriptor::new("rsa-generated").help("Generates an RSA key that signs tokens").settings(
        settings![
            config::PRIORITY,
            config::ENABLED,
            config::ACTIVE,
            config::KEY_SIZE,
            config::ALGORITHM
                .options(&["RS256", "RS384", "RS512", "PS256", "PS384", "PS512"])
                .initial("RS256")
        ],
    ),
    ProviderDescriptor::new("ecdsa-generated")
        .help("Generates an elliptic curve key that signs tokens")
        .settings(settings![
            config::PRIORITY,
            config::ENABLED,
            config::ACTIVE,
            config::EC_GENERATE_CERTIFICATE,
            config::ECDSA_ELLIPTIC_CURVE_KEY
        ]),
    ProviderDescriptor::new("eddsa-generated").help("Generates an Ed25519 key that signs tokens").settings(
        settings![config::PRIORITY, config::ENABLED, config::ACTIVE, config::EDDSA_ELLIPTIC_CURVE_KEY],
    ),
    ProviderDescriptor::new("rsa").help("Imports an RSA key that signs tokens").settings(settings![
        config::PRIORITY,
        config::ENABLED,
        config::ACTIVE,
        config::PRIVATE_KEY,
        config::CERTIFICATE,
        config::ALGORITHM.options(&["RS256", "RS384", "RS512", "PS256", "PS384", "PS512"]).initial("RS256")
    ]),
    ProviderDescriptor::new("hmac-generated")
        .help("Generates a secret that signs the tokens that only Keyraft reads")
        .settings(settings![
            config::PRIORITY,
            config::ENABLED,
            config::ACTIVE,
            config::SECRET_SIZE
                .label("Secret size")
                .options(&["16", "24", "32", "64", "128", "256", "512"])
                .initial("128"),
            config::ALGORITHM
        ]),
    ProviderDescriptor::new("aes-generated").help("Generates an AES secret").settings(settings![
        config::PRIORITY,
        config::ENABLED,
        config::ACTIVE,
        config::SECRET_SIZE
    ]),
    ProviderDescriptor::new("rsa-enc-generated")
        .help("Generates an RSA key that is published for encryption")
        .settings(settings![
            config::PRIORITY,
            config::ENABLED,
            config::ACTIVE,
            config::KEY_SIZE,
            config::ALGORITHM.options(&["RSA1_5", "RSA-OAEP", "RSA-OAEP-256"]).initial("RSA-OAEP")
        ]),
    ProviderDescriptor::new("ecdh-generated")
        .help("Generates an elliptic curve key that is published for encryption")
        .settings(settings![
            config::PRIORITY,
            config::ENABLED,
            config::ACTIVE,
            config::EC_GENERATE_CERTIFICATE,
            config::ECDH_ELLIPTIC_CURVE_KEY,
            config::ECDH_ALGORITHM
        ]),
    ProviderDescriptor::new("rsa-enc").help("Imports an RSA key that is published for encryption").settings(
        settings![
            config::PRIORITY,
            config::ENABLED,
            config::ACTIVE,
            config::PRIVATE_KEY,
            config::CERTIFICATE,
            config::ALGORITHM.options(&["RSA1_5", "RSA-OAEP", "RSA-OAEP-256"]).initial("RSA-OAEP")
        ],
    ),
    ProviderDescriptor::new("java-keystore")
        .help("Reads a key from a PKCS #12 or JKS file on the server")
        .settings(settings![
            config::PRIORITY,
            config::ENABLED,
            config::ACTIVE,
            config::ALGORITHM
                .options(&[
                    "AES",
                    "EdDSA",
                    "ES256",
                    "ES384",
                    "ES512",
                    "HS256",
                    "HS384",
                    "HS512",
                    "RS256",
                    "RS384",
                    "RS512",
                    "PS256",
                    "PS384",
                    "PS512",
                    "RSA1_5",
                    "RSA-OAEP",
                    "RSA-OAEP-256",
                    "ECDH-ES",
                    "ECDH-ES+A128KW",
                    "ECDH-ES+A192KW",
                    "ECDH-ES+A256KW"
                ])
                .initial("RS256"),
            config::KEYSTORE,
            config::KEYSTORE_PASSWORD,
            config::KEYSTORE_TYPE,
            config::KEY_ALIAS,
            config::KEY_PASSWORD,
            config::KEY_USE
        ]),
];
