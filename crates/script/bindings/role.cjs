// Keycloak's `RoleModel`, and the role lookups of realms, clients, users and groups.
/** @import { Dynamic, Role } from "./types" */

const { ask, attributeGetters, dataOf, interned, javaObject, state, stream } = require("./object.cjs");

const role = interned((/** @type {Role} */ data) =>
  javaObject("RoleModel", {
    ...attributeGetters(data.attributes),
    isClientRole: () => data.client !== null,
    getContainerId: () => data.client ?? state.input.realm.properties.id,
    getContainer: () =>
      data.client ? require("./client.cjs").client(ask({ client: data.client })) : require("./realm.cjs").realm,
    isComposite: () => data.composites.length > 0,
    getCompositesStream: () => stream(roles(data.composites)),
    hasRole: (other) => isHeld(other, [data.properties.id], []),
  }, { properties: data.properties, data }));

/** @type {(ids: string[]) => Dynamic[]} */
const roles = (ids) => (ids.length > 0 ? ask({ roles: ids }).map(role) : []);

/** Streams those roles that belong to a client, or to the realm. @type {(client: string?, ids: string[]) => Dynamic} */
const ownedBy = (client, ids) => stream(roles(ids).filter((one) => dataOf(one, "RoleModel").client === client));

/** @type {(wanted: unknown, roleIds: string[], groupIds: string[]) => boolean} */
const isHeld = (wanted, roleIds, groupIds) =>
  ask({ effectiveRoles: [roleIds, groupIds] }).includes(dataOf(wanted, "RoleModel").properties.id);

/** @type {(client: string?, name: unknown) => Dynamic} */
const named = (client, name) => (name == null ? null : role(ask({ roleByName: [client, String(name)] })));

/** @type {(client: string?) => Dynamic} */
const allOf = (client) => stream(ask({ rolesOf: client }).map(role));

module.exports = { allOf, isHeld, named, ownedBy, roles };
