//! The extractors that handlers read requests with.
//!
//! Fields keep their order and duplicates, because most protocols reject a repeated parameter and a map would hide it.
//! All input is bounded before it is read.

mod fields;
mod locales;
mod origin;

pub use fields::{Fields, Form, MAX_BODY, Query};
pub use locales::Locales;
pub use origin::{ClientIp, OriginInfo, RequestOrigin, query_value, segment};
