//! Reports protocol mappers that do not run.

use keyraft_model::ProtocolMapper;

use crate::{
    admin::mappers::{blocks_tokens, bounds},
    realm::{
        settings::{Provider, mappers::MAPPERS},
        support::Support,
    },
    transfer::realm_data::RealmData,
};

pub(super) fn mappers(data: &RealmData, unbuilt: &mut Vec<String>, ignored: &mut Vec<String>) {
    for client in data.clients.iter().map(|entry| &entry.client).filter(|client| client.is_openid_connect()) {
        report(&format!("client {:?}", client.client_id), &client.protocol_mappers, unbuilt, ignored);
    }
    for scope in &data.parts.client_scopes {
        if scope.protocol.as_deref().is_none_or(|protocol| protocol == "openid-connect") {
            report(&format!("client scope {:?}", scope.name), &scope.protocol_mappers, unbuilt, ignored);
        }
    }
}

fn report(owner: &str, all: &[ProtocolMapper], unbuilt: &mut Vec<String>, ignored: &mut Vec<String>) {
    for mapper in all.iter().filter(|mapper| mapper.protocol == "openid-connect") {
        let subject = format!("{owner}: the mapper {:?} ({})", mapper.name, mapper.protocol_mapper);
        let support = Provider::find(MAPPERS, &mapper.protocol_mapper).map(|provider| provider.support);
        let excess = bounds::excess(mapper);
        if blocks_tokens(mapper) {
            let cause = excess.as_deref().unwrap_or("incomplete");
            unbuilt.push(format!("{subject} cannot run ({cause}); tokens that it applies to are refused"));
        } else if let Some(excess) = excess {
            ignored.push(format!("{subject} does not run: {excess}"));
        } else if let Some(Support::Harmless(reason)) = support {
            ignored.push(format!("{subject}: {reason}"));
        } else if support.is_none() {
            ignored.push(format!("{subject} is not built; tokens lack its claims"));
        }
    }
}
