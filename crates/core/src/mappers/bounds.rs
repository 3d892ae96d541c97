//! How large a mapper may be: what it says is worked out for every token, in the memory of all realms.

use keyraft_model::ProtocolMapper;

/// Bytes of a value that is read as JSON.
pub const MAX_JSON: usize = 256 * 1024;
/// Objects within objects of one claim. Writing them takes stack, and no reader of tokens takes many more.
pub const MAX_DEPTH: usize = 32;
/// Characters of a text that is copied for each role or client: room for the longest `client.role`.
pub const MAX_REPEATED: usize = 512;
/// How often such a text may have a client's name filled in.
pub const MAX_FILLED: usize = 4;

/// What of a mapper is beyond bounds, in words. Such a mapper does not run.
pub fn excess(mapper: &ProtocolMapper) -> Option<String> {
    let text = |name: &str| mapper.config(name).unwrap_or_default();
    if text("jsonType.label") == "JSON" && text("claim.value").len() > MAX_JSON {
        return Some(format!("claim.value has more than {MAX_JSON} bytes of JSON"));
    }
    if text("claim.name").replace(r"\\", "").replace(r"\.", "").matches('.').count() >= MAX_DEPTH {
        return Some(format!("claim.name has more than {MAX_DEPTH} parts"));
    }
    let fits = |text: &str| {
        text.chars().count() <= MAX_REPEATED && text.matches("${client_id}").count() <= MAX_FILLED
    };
    let name = repeated(&mapper.protocol_mapper).iter().find(|name| !fits(text(name)))?;
    Some(format!("{name} has more than {MAX_REPEATED} characters or {MAX_FILLED} placeholders"))
}

/// The settings of that kind of mapper that multiply in a token.
fn repeated(kind: &str) -> &'static [&'static str] {
    match kind {
        "oidc-usermodel-realm-role-mapper" => &["usermodel.realmRoleMapping.rolePrefix"],
        "oidc-usermodel-client-role-mapper" => &["usermodel.clientRoleMapping.rolePrefix", "claim.name"],
        "oidc-hardcoded-role-mapper" => &["role"],
        "oidc-role-name-mapper" => &["new.role.name"],
        _ => &[],
    }
}
