//! Keycloak's `ProtocolMapperRepresentation`.

use keyraft_model::ProtocolMapper;

use super::input::{AttributesInput, Input};

crate::representation! {
    /// A protocol mapper of a client or client scope.
    #[derive(Debug)]
    pub struct MapperRepresentation {
        /// The id. It is generated for a new mapper without one, and required in an update.
        pub id: Option<String>,
        /// The name, which is unique per protocol and may be empty.
        pub name: Option<String>,
        /// `openid-connect` or `saml`.
        pub protocol: Option<String>,
        /// The provider id.
        pub protocol_mapper: Option<String>,
        /// A setting of Keycloak before version 4, which only an import stores.
        pub consent_required: Option<bool>,
        /// The text that goes with `consent_required`.
        pub consent_text: Option<String>,
        /// The whole configuration. The admin API drops empty values.
        pub config: Option<AttributesInput>,
        ..extra,
    }
}

impl Input for MapperRepresentation {
    const CLASS: &'static str = "ProtocolMapperRepresentation";
}

impl From<ProtocolMapper> for MapperRepresentation {
    fn from(mapper: ProtocolMapper) -> Self {
        Self {
            id: Some(mapper.id),
            name: Some(mapper.name),
            protocol: Some(mapper.protocol),
            protocol_mapper: Some(mapper.protocol_mapper),
            consent_required: Some(mapper.consent_required),
            consent_text: mapper.consent_text,
            config: Some(mapper.config.into()),
            extra: mapper.extra,
        }
    }
}
