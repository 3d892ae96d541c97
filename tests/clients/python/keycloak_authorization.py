"""The methods of `python-keycloak`'s administrator for a resource server; what is written is read back."""

from typing import Any


def names(entities: list[dict[str, Any]]) -> list[str]:
    """Returns the sorted names of a list's entities."""
    return sorted(entity["name"] for entity in entities)


def sweep(admin: Any) -> None:
    """Fills the resource server of a new client, and changes and deletes its entities."""
    api = admin.create_client({"clientId": "api", "serviceAccountsEnabled": True, "authorizationServicesEnabled": True})
    admin.create_client_authz_scopes(api, {"name": "pay"})
    assert names(admin.get_client_authz_scopes(api)) == ["pay"]
    till = admin.create_client_authz_resource(api, {"name": "till"})["_id"]
    admin.update_client_authz_resource(api, till, {"name": "till", "uris": ["/till"], "scopes": [{"name": "pay"}]})
    assert admin.get_client_authz_resource(api, till)["uris"] == ["/till"]

    buyers = admin.create_client_authz_role_based_policy(api, {"name": "buyers", "roles": [{"id": "buyer"}]})["id"]
    admin.create_client_authz_client_policy({"name": "shop", "clients": ["shop"]}, api)
    assert admin.get_client_authz_client_policies(api)[0]["clients"] == [admin.get_client_id("shop")]
    day = admin.create_client_authz_policy(api, {"name": "day", "type": "time", "config": {"hour": "9"}})["id"]
    assert admin.get_client_authz_policy(api, day)["config"] == {"hour": "9"}
    assert names(admin.get_client_authz_policies(api)) == ["buyers", "day", "shop"]
    admin.delete_client_authz_policy(api, day)
    assert names(admin.get_client_authz_policies(api)) == ["buyers", "shop"]

    use = admin.create_client_authz_resource_based_permission(api, {"name": "use", "resources": [till]})["id"]
    admin.update_client_authz_resource_permission({"name": "use", "policies": [buyers]}, api, use)
    assert names(admin.get_client_authz_permission_associated_policies(api, use)) == ["buyers"]
    assert names(admin.get_client_authz_policy_resources(api, use)) == ["till"]
    pay = admin.create_client_authz_scope_permission({"name": "pay", "scopes": ["pay"]}, api)["id"]
    admin.update_client_authz_scope_permission({"name": "may pay"}, api, pay)
    assert admin.get_client_authz_scope_permission(api, pay)["name"] == "may pay"
    assert names(admin.get_client_authz_policy_scopes(api, pay)) == ["pay"]

    exported = admin.get_client_authz_settings(api)
    admin.delete_client_authz_resource(api, till)
    assert admin.get_client_authz_resources(api) == []
    assert names(admin.get_client_authz_permissions(api)) == ["may pay"]
    admin.import_client_authz_config(api, exported)
    assert names(admin.get_client_authz_permissions(api)) == ["may pay", "use"]
