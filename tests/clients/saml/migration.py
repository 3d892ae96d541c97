"""A realm moves from Keycloak, which `KEYCLOAK` names, and its service provider changes nothing but the host."""

from pathlib import Path

from agent import Agent
from keys import KeyPair
from pysaml2_sp import PROFILE, ServiceProvider, profile
from saml2.saml import NAMEID_FORMAT_PERSISTENT
from server import ALICE, Json, Realm, Server, expect

KEY_PROVIDERS = "org.keycloak.keys.KeyProvider"


def login(server: Server, realm: str, descriptor: str, keys: KeyPair) -> Json:
    sp = ServiceProvider(server, f"{server.url}/realms/{realm}", descriptor, keys)
    response = sp.login(Agent(server), nameid_format=NAMEID_FORMAT_PERSISTENT)
    expect(profile(response), PROFILE)
    attributes = {name: sorted(values) for name, values in response.ava.items()}
    return {"name_id": response.name_id.text, "format": response.name_id.format, "attributes": attributes}


def export(realm: Realm, components: Json) -> Json:
    """Assembles what `kc.sh export` writes. The admin API withholds keys and passwords, so the test adds its own."""
    exported = realm.admin("POST", "/partial-export?exportClients=true&exportGroupsAndRoles=true").json()
    # The persistent NameID is an unmanaged attribute.
    user_profile = realm.admin("GET", "/users/profile").json()
    realm.admin("PUT", "/users/profile", user_profile | {"unmanagedAttributePolicy": "ADMIN_VIEW"})
    user = realm.admin("GET", f"/users/{realm.user()['id']}").json()
    roles = [role["name"] for role in realm.admin("GET", f"/users/{user['id']}/role-mappings/realm").json()]
    exported["users"] = [user | {"realmRoles": roles, "credentials": ALICE["credentials"]}]
    exported["components"] |= components
    return dict(exported)


def main() -> None:
    server, keycloak = Server(), Server("KEYCLOAK")
    sp_keys, realm_keys = KeyPair(Path.cwd(), "sp"), KeyPair(Path.cwd(), "realm")
    config = {"privateKey": [realm_keys.key_file.read_text()], "certificate": [realm_keys.certificate]}
    components = {KEY_PROVIDERS: [{"name": "rsa", "providerId": "rsa", "config": config | {"priority": ["200"]}}]}
    with keycloak.realm(components=components) as original:
        descriptor = original.descriptor()
        ServiceProvider(keycloak, original.issuer, descriptor, sp_keys).register(original)
        before = login(keycloak, original.name, descriptor, sp_keys)
        exported = export(original, components)
    with server.imported(exported) as moved:
        expect(login(server, moved.name, descriptor.replace(keycloak.url, server.url), sp_keys), before)


if __name__ == "__main__":
    main()
