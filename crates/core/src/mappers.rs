//! Protocol mappers of clients and client scopes.
//!
//! A mapper that puts a fixed role into tokens gives that role to everybody who signs in: it may name only
//! roles that its maker may give.

pub mod bounds;
pub mod pairwise;

use keyraft_model::{ProtocolMapper, Rest, RoleId};

use crate::{
    Core, Error, RealmView,
    actor::Actor,
    overlay::{fits, invalid, merge_attributes, text},
    settings::mappers::MAPPERS,
};

/// The mapper types that this server knows, those of other protocols included for what an import brings.
pub const TYPES: &[&str] = &{
    let mut ids = [""; MAPPERS.len()];
    let mut index = 0;
    while index < ids.len() {
        ids[index] = MAPPERS[index].id;
        index += 1;
    }
    ids
};

/// Whether tokens that this mapper applies to must be refused, because it cannot run and could have narrowed them.
///
/// Only pairwise subjects and role renaming take something away. A mapper of unknown type, such as a script, is skipped,
/// as Keycloak skips one whose provider is not deployed.
pub fn blocks_tokens(mapper: &ProtocolMapper) -> bool {
    mapper.protocol == "openid-connect"
        && match mapper.protocol_mapper.as_str() {
            pairwise::KIND => bounds::excess(mapper).is_some(),
            "oidc-role-name-mapper" => {
                bounds::excess(mapper).is_some()
                    || (mapper.config("role").is_some() && mapper.config("new.role.name").is_none())
            }
            _ => false,
        }
}

/// What a mapper belongs to.
#[derive(Clone, Debug)]
pub enum MapperOwner {
    /// A client.
    Client(keyraft_model::ClientUuid),
    /// A client scope.
    Scope(keyraft_model::ScopeId),
}

/// Reads a mapper from Keycloak's `ProtocolMapperRepresentation`; empty configuration values are dropped, and what it
/// says of consent, which scopes ask for and mappers do not.
///
/// # Errors
/// [`Error::Invalid`] without a name (an empty one is one), a protocol or a type.
pub fn mapper_of(given: &Rest) -> Result<ProtocolMapper, Error> {
    let needed = |name: &'static str| {
        let value = text(given, name).filter(|value| !value.is_empty());
        value.map(str::to_owned).ok_or_else(|| invalid(name, format!("Protocol mapper has no {name}")))
    };
    let id = text(given, "id").filter(|id| !id.is_empty());
    let mut mapper = ProtocolMapper {
        id: id.map_or_else(|| keyraft_model::ComponentId::random().to_string(), str::to_owned),
        name: text(given, "name").ok_or_else(|| invalid("name", "Protocol mapper has no name"))?.to_owned(),
        protocol: needed("protocol")?,
        protocol_mapper: needed("protocolMapper")?,
        ..ProtocolMapper::default()
    };
    fits("id", &mapper.id, 36)?;
    fits("name", &mapper.name, 255)?;
    if let Some(config) = given.get("config").and_then(|value| value.as_object()) {
        merge_attributes(&mut mapper.config, config);
    }
    pairwise::salt(&mut mapper);
    Ok(mapper)
}

/// The mappers in a representation's `protocolMappers`; `None` when it has none to say.
///
/// # Errors
/// As [`mapper_of`]; [`Error::Conflict`] for two of one name.
pub fn mappers_of(given: &Rest) -> Result<Option<Vec<ProtocolMapper>>, Error> {
    let Some(list) = given.get("protocolMappers").and_then(|value| value.as_array()) else { return Ok(None) };
    let mut mappers: Vec<ProtocolMapper> = Vec::with_capacity(list.len());
    for given in list.iter().filter_map(|value| value.as_object()) {
        let mapper = mapper_of(given)?;
        if mappers.iter().any(|other| is_same_name(other, &mapper)) {
            return Err(Error::Conflict { what: "protocol mapper", name: mapper.name });
        }
        mappers.push(mapper);
    }
    Ok(Some(mappers))
}

/// The mappers of something that is made, `None` being none. Keycloak writes down what a mapper of ID tokens does at
/// userinfo when it comes with its client or scope, and not when it is added to one.
///
/// # Errors
/// As [`mappers_of`].
pub fn first_mappers_of(given: &Rest) -> Result<Vec<ProtocolMapper>, Error> {
    let mut mappers = mappers_of(given)?.unwrap_or_default();
    for mapper in mappers.iter_mut().filter(|mapper| mapper.protocol_mapper.starts_with("oidc-")) {
        if let Some(value) = mapper.config.get("id.token.claim").cloned() {
            mapper.config.entry("userinfo.token.claim".to_owned()).or_insert(value);
        }
    }
    Ok(mappers)
}

impl Core {
    /// Adds mappers, all or none.
    ///
    /// # Errors
    /// [`Error::Conflict`] when a name is taken, [`Error::Denied`] for a role that the caller may not give.
    pub async fn add_mappers(
        &self,
        realm: &RealmView,
        owner: &MapperOwner,
        added: &[ProtocolMapper],
        actor: &Actor,
    ) -> Result<(), Error> {
        for mapper in added {
            self.may_map(realm, mapper, actor).await?;
        }
        self.check_owner(realm, owner, added).await?;
        if let [_mapper] = added {
            // TODO-AUDIT audit::made(&mapper.id);
        }
        self.change_mappers(realm, owner, |mappers| {
            for mapper in added {
                if mappers.iter().any(|other| is_same_name(other, mapper) || other.id == mapper.id) {
                    return Err(Error::Conflict { what: "protocol mapper", name: mapper.name.clone() });
                }
                mappers.push(mapper.clone());
            }
            Ok(())
        })
        .await
    }

    /// Replaces type and configuration of a mapper; name and protocol stay, as in Keycloak.
    ///
    /// # Errors
    /// [`Error::NotFound`], [`Error::Denied`] for a role that the caller may not give.
    pub async fn update_mapper(
        &self,
        realm: &RealmView,
        owner: &MapperOwner,
        id: &str,
        given: &Rest,
        actor: &Actor,
    ) -> Result<(), Error> {
        let mappers = self.mappers(realm, owner).await?;
        let mut mapper =
            mappers.into_iter().find(|mapper| mapper.id == id).ok_or(Error::NotFound("protocol mapper"))?;
        if let Some(kind) = text(given, "protocolMapper") {
            kind.clone_into(&mut mapper.protocol_mapper);
        }
        let was = std::mem::take(&mut mapper.config);
        if let Some(config) = given.get("config").and_then(|value| value.as_object()) {
            merge_attributes(&mut mapper.config, config);
        }
        if mapper.protocol_mapper == pairwise::KIND && mapper.config(pairwise::SALT).is_none() {
            // Another salt makes everybody a stranger to the client.
            mapper
                .config
                .extend(was.get(pairwise::SALT).map(|salt| (pairwise::SALT.to_owned(), salt.clone())));
            pairwise::salt(&mut mapper);
        }
        self.may_map(realm, &mapper, actor).await?;
        self.check_owner(realm, owner, std::slice::from_ref(&mapper)).await?;
        self.change_mappers(realm, owner, |mappers| {
            let stored = mappers.iter_mut().find(|stored| stored.id == id);
            let stored = stored.ok_or(Error::NotFound("protocol mapper"))?;
            // Whole as it was judged: with another type the same configuration may give a role.
            stored.protocol_mapper.clone_from(&mapper.protocol_mapper);
            stored.config.clone_from(&mapper.config);
            Ok(())
        })
        .await
    }

    /// Removes a mapper.
    ///
    /// # Errors
    /// [`Error::Unavailable`].
    pub async fn remove_mapper(&self, realm: &RealmView, owner: &MapperOwner, id: &str) -> Result<(), Error> {
        self.change_mappers(realm, owner, |mappers| {
            mappers.retain(|mapper| mapper.id != id);
            Ok(())
        })
        .await
    }

    /// The mappers of a client or client scope.
    ///
    /// # Errors
    /// [`Error::NotFound`].
    pub async fn mappers(
        &self,
        realm: &RealmView,
        owner: &MapperOwner,
    ) -> Result<Vec<ProtocolMapper>, Error> {
        match owner {
            MapperOwner::Client(id) => {
                let client = self.client_by_id(realm, id).await?.ok_or(Error::NotFound("client"))?;
                Ok(client.client.protocol_mappers.clone())
            }
            MapperOwner::Scope(id) => {
                Ok(realm.scopes.get(id).ok_or(Error::NotFound("client scope"))?.protocol_mappers.clone())
            }
        }
    }

    /// Refuses pairwise subjects for a client of no sector.
    async fn check_owner(
        &self,
        realm: &RealmView,
        owner: &MapperOwner,
        mappers: &[ProtocolMapper],
    ) -> Result<(), Error> {
        let MapperOwner::Client(id) = owner else { return Ok(()) };
        let client = self.client_by_id(realm, id).await?.ok_or(Error::NotFound("client"))?;
        self.check_sector(&client.client, mappers).await
    }

    async fn change_mappers(
        &self,
        realm: &RealmView,
        owner: &MapperOwner,
        change: impl Fn(&mut Vec<ProtocolMapper>) -> Result<(), Error> + Send + Sync,
    ) -> Result<(), Error> {
        match owner {
            MapperOwner::Client(id) => {
                self.change_client(realm, id, |client| change(&mut client.protocol_mappers)).await
            }
            MapperOwner::Scope(id) => {
                self.change_client_scope(realm, id, |scope| change(&mut scope.protocol_mappers)).await
            }
        }
    }

    /// Refuses a mapper that puts a role into tokens which its maker may not give, or is too large to run.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::Invalid`].
    pub async fn may_map(
        &self,
        realm: &RealmView,
        mapper: &ProtocolMapper,
        actor: &Actor,
    ) -> Result<(), Error> {
        if let Some(excess) = bounds::excess(mapper) {
            return Err(invalid("config", format!("Protocol mapper {:?}: {excess}", mapper.name)));
        }
        for name in roles_named(mapper) {
            if let Some(role) = self.role_by_spelling(realm, name).await?
                && !actor.may_grant(realm, &role)
            {
                return Err(Error::Denied("a mapper gives a role with more authority than its maker has"));
            }
        }
        Ok(())
    }

    /// The role that `name` or `client.name` means. A client id may hold dots, so each is tried.
    pub(crate) async fn role_by_spelling(
        &self,
        realm: &RealmView,
        name: &str,
    ) -> Result<Option<RoleId>, Error> {
        for (dot, _) in name.match_indices('.') {
            if let Some(client) = self.client(realm, &name[..dot]).await?
                && let Some(role) = realm.roles.find_by_name(Some(&client.client.id), &name[dot + 1..])
            {
                return Ok(Some(role.id.clone()));
            }
        }
        Ok(realm.roles.find_by_name(None, name).map(|role| role.id.clone()))
    }
}

/// Roles that a mapper puts into tokens by name: fixed ones, and what it renames others to.
fn roles_named(mapper: &ProtocolMapper) -> impl Iterator<Item = &str> {
    let member = match mapper.protocol_mapper.as_str() {
        "oidc-hardcoded-role-mapper" | "saml-hardcode-role-mapper" => Some("role"),
        "oidc-role-name-mapper" | "saml-role-name-mapper" => Some("new.role.name"),
        _ => None,
    };
    member.and_then(|member| mapper.config(member)).into_iter()
}

fn is_same_name(a: &ProtocolMapper, b: &ProtocolMapper) -> bool {
    a.name == b.name && a.protocol == b.protocol
}
