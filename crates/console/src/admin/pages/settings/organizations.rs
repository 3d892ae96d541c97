//! The roles of organizations, and the parts that their own administrators may manage.

use keyraft_model::{
    organization::self_service::SelfServicePart,
    realm_attribute::{ORGANIZATION_MAX_MEMBERS, ORGANIZATION_ROLES},
};

use super::{Groups, form, frame, serve, stored};
use crate::admin::prelude::*;

pub(in crate::admin::pages) const PAGE: &str = "settings/organizations";

pub(super) fn fields() -> Groups {
    let parts = SelfServicePart::ALL.iter().map(|part| Field::attribute(part.setting())).collect();
    vec![
        ("", vec![Field::attribute(ORGANIZATION_ROLES)]),
        ("An organization's own administrators manage", parts),
        ("Limits", vec![Field::attribute(ORGANIZATION_MAX_MEMBERS)]),
    ]
}

/// Describes the parts that a realm has switched on.
pub(in crate::admin::pages) fn summary(cx: &Context) -> String {
    let on =
        SelfServicePart::ALL.iter().filter(|part| part.is_on(&cx.realm)).map(|part| part.setting().label);
    match on.collect::<Vec<_>>().as_slice() {
        _ if !cx.realm.organizations_enabled() => "Organizations are disabled in this realm.".to_owned(),
        [] => "Self-service for organizations is off.".to_owned(),
        labels => format!("Members with the role admin manage: {}.", labels.join(", ")),
    }
}

pub(super) async fn edit(cx: Context) -> Result<Reply, Error> {
    let page = frame(&cx, summary(&cx));
    serve(&cx, page, form(stored(&cx), fields(), |_| Ok(()))).await
}
