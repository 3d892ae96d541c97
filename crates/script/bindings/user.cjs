// Keycloak's `UserModel`.
/** @import { Lists, User } from "./types" */

const { attributeGetters, dataOf, interned, javaObject, state, stream, unsupported } = require("./object.cjs");

const REMOVED = [
  "getAttribute", "getGroups", "getRoleMappings", "getRealmRoleMappings", "getClientRoleMappings",
  "getRequiredActions", "groups", "roleMappings",
];
const STORED_CREDENTIALS = ["otp", "webauthn", "webauthn-passwordless", "recovery-authn-codes"];

const user = interned((/** @type {User} */ data) => {
  /** @type {Lists} */
  const attributes = Object.assign(Object.create(null), data.attributes);
  for (const name of ["username", "email", "firstName", "lastName"]) {
    const value = data.properties[name];
    if (typeof value === "string") attributes[name] = [value];
  }
  const groups = () => require("./group.cjs").groups(data.groups);
  const roles = () => require("./role.cjs");
  const isWritable = state.input.call.kind === "authenticate" && data.properties.id === state.input.user?.properties.id;
  return javaObject("UserModel", {
    ...attributeGetters(attributes),
    ...(isWritable ? require("./authenticator.cjs").userSetters(data, attributes) : {}),
    getRoleMappingsStream: () => stream(roles().roles(data.roles)),
    getRealmRoleMappingsStream: () => roles().ownedBy(null, data.roles),
    getClientRoleMappingsStream: (client) => roles().ownedBy(client.getId(), data.roles),
    hasDirectRole: (role) => data.roles.includes(role?.getId()),
    hasRole: (role) => roles().isHeld(role, data.roles, data.groups),
    getGroupsStream: () => stream(groups()),
    getGroupsCount: () => groups().length,
    isMemberOf: (group) => require("./group.cjs").isWithin(dataOf(group, "GroupModel"), data.groups),
    getRequiredActionsStream: () => stream(data.requiredActions),
    isFederated: () => data.properties.federationLink !== null,
    credentialManager: () => javaObject("SubjectCredentialManager", {
      isConfiguredFor(type) {
        const types = data.credentialTypes ?? unsupported("The list of credentials, while the database is unavailable,");
        if (types.includes(type)) return true;
        // A directory or an extension can have a credential that is not stored.
        const isStored = type === "password" ? !data.properties.federationLink : STORED_CREDENTIALS.includes(type);
        return isStored ? false : unsupported(`The state of the credential ${type}`);
      },
    }),
  }, { properties: data.properties, data, removed: REMOVED });
});

module.exports = { user };
