//! The mapper that writes the same value for every user.

use super::{Draft, Rule};
use crate::tokens::TokenContext;

pub(super) struct Hardcoded(pub(super) String);

impl Rule for Hardcoded {
    fn write<'a>(&'a self, token: &mut Draft<'a, '_>) {
        token.put_text(Some(&self.0));
    }

    fn response_value<'a>(&'a self, _: &TokenContext<'a>) -> Option<&'a str> {
        Some(&self.0)
    }
}
