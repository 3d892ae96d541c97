//! The claims that mappers make of a user's fields and attributes.

use keyraft_core::{
    RealmView, UserRecord,
    realm::user_values::{PropertyValue, attribute},
};
use keyraft_model::ProtocolMapper;
use keyraft_wire::oidc::claims::{Claim, Object};

use super::convert::JsonType;

/// Converts the value of a user's field to a claim of this type.
pub(super) fn property(value: PropertyValue<'_>, kind: JsonType) -> Option<Claim<'_>> {
    match (value, kind) {
        (PropertyValue::Text(text), _) => kind.convert(text),
        (_, JsonType::Text) => Some(Claim::Text(value.into_text())),
        (PropertyValue::Flag(flag), JsonType::Boolean | JsonType::Json) => Some(Claim::Bool(flag)),
        (PropertyValue::Flag(_), JsonType::Long | JsonType::Int) => None,
        (PropertyValue::Number(number), _) => Some(Claim::Number(number)),
    }
}

/// The attribute names for the parts of the `address` claim.
#[derive(Clone, Debug)]
pub(super) struct AddressNames([(&'static str, String); 6]);

impl AddressNames {
    pub(super) fn read_config(mapper: &ProtocolMapper) -> Self {
        let name = |claim, member: &'static str| {
            (claim, mapper.config(&format!("user.attribute.{member}")).unwrap_or(member).to_owned())
        };
        Self([
            name("formatted", "formatted"),
            name("street_address", "street"),
            name("locality", "locality"),
            name("region", "region"),
            name("postal_code", "postal_code"),
            name("country", "country"),
        ])
    }

    pub(super) fn read<'a>(&'a self, realm: &'a RealmView, record: &'a UserRecord) -> Option<Object<'a>> {
        let mut address = Object::default();
        for (claim, name) in &self.0 {
            if let Some(text) = attribute(realm, record, name, false).next() {
                address.put(*claim, Claim::Text(text.into()));
            }
        }
        (!address.is_empty()).then_some(address)
    }
}
