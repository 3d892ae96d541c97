// The fixed list of the classes of Keycloak and its libraries that `Java.type` knows.
/** @import { Class } from "./classes.cjs" */
/** @import { Dynamic } from "./types" */

const { ask, dataOf, isA, javaObject, plain, variadic } = require("./object.cjs");

const FLOW_ERRORS = `ACCESS_DENIED CLIENT_CREDENTIALS_SETUP_REQUIRED CLIENT_DISABLED CLIENT_NOT_FOUND
  CREDENTIAL_SETUP_REQUIRED DISPLAY_NOT_SUPPORTED EXPIRED_CODE GENERIC_AUTHENTICATION_ERROR IDENTITY_PROVIDER_DISABLED
  IDENTITY_PROVIDER_ERROR IDENTITY_PROVIDER_NOT_FOUND INTERNAL_ERROR INVALID_CLIENT_CREDENTIALS INVALID_CLIENT_SESSION
  INVALID_CREDENTIALS INVALID_USER UNKNOWN_CLIENT UNKNOWN_USER USER_CONFLICT USER_DISABLED USER_TEMPORARILY_DISABLED`;
const REQUIRED_ACTIONS = "CONFIGURE_TOTP TERMS_AND_CONDITIONS UPDATE_EMAIL UPDATE_PASSWORD UPDATE_PROFILE VERIFY_EMAIL";
/** @type {Record<string, number>} */
const STATUSES = { BAD_REQUEST: 400, UNAUTHORIZED: 401, FORBIDDEN: 403, NOT_FOUND: 404, INTERNAL_SERVER_ERROR: 500 };

/** @type {(type: string, names: string[], data?: Record<string, unknown>) => Class} */
function enumeration(type, names, data) {
  const constant = (/** @type {string} */ name) =>
    javaObject(type, { name: () => name, toString: () => name }, { data: data?.[name] ?? name });
  return { fields: Object.fromEntries(names.map((name) => [name, constant(name)])) };
}

/** @type {(name: string) => Dynamic} */
const type = (name) => require("./classes.cjs").Java.type(name);
/** @type {(group: unknown) => string} */
const buildGroupPath = (group) => dataOf(group, "GroupModel").path;

/** @type {Record<string, () => Class>} */
const CLASSES = {
  "org.keycloak.authentication.AuthenticationFlowError": () =>
    enumeration("AuthenticationFlowError", FLOW_ERRORS.split(/\s+/)),
  "org.keycloak.models.ClientModel": () => ({ has: (value) => isA(value, "ClientModel") }),
  "org.keycloak.models.RealmModel": () => ({ has: (value) => isA(value, "RealmModel") }),
  "org.keycloak.models.UserModel": () => ({
    fields: { RequiredAction: type("org.keycloak.models.UserModel.RequiredAction") },
  }),
  "org.keycloak.models.UserModel.RequiredAction": () => enumeration("RequiredAction", REQUIRED_ACTIONS.split(" ")),
  "org.keycloak.models.utils.FormMessage": () => ({
    construct: (field, message) => javaObject("FormMessage", {}, { data: String(message ?? field) }),
  }),
  "org.keycloak.models.utils.KeycloakModelUtils": () => ({
    statics: { buildGroupPath, findGroupByPath: (_session, _realm, path) => require("./group.cjs").atPath(path) },
  }),
  "org.keycloak.models.utils.ModelToRepresentation": () => ({ statics: { buildGroupPath } }),
  "org.keycloak.models.utils.RoleUtils": () => ({
    statics: {
      getDeepUserRoleMappings(user) {
        const { roles, groups } = dataOf(user, "UserModel");
        return require("./map.cjs").set(require("./role.cjs").roles(ask({ effectiveRoles: [roles, groups] })));
      },
    },
  }),
  "org.keycloak.services.messages.Messages": () => ({
    fields: {
      ACCESS_DENIED: "access-denied",
      ACCOUNT_DISABLED: "accountDisabledMessage",
      INVALID_USER: "invalidUserMessage",
      INVALID_USERNAME_OR_EMAIL: "invalidUsernameOrEmailMessage",
      NO_ACCESS: "noAccessMessage",
    },
  }),
  "org.keycloak.services.validation.Validation": () => ({
    fields: { FIELD_EMAIL: "email", FIELD_PASSWORD: "password", FIELD_USERNAME: "username" },
  }),
  "org.keycloak.util.JsonSerialization": () => ({
    statics: { writeValueAsString: (value) => JSON.stringify(plain(value)) },
  }),
  "org.jboss.logging.Logger": () => ({ statics: { getLogger: variadic(() => require("./log.cjs").logger) } }),
  "jakarta.ws.rs.core.Response": () => ({ fields: { Status: type("jakarta.ws.rs.core.Response.Status") } }),
  "jakarta.ws.rs.core.Response.Status": () => enumeration("Status", Object.keys(STATUSES), STATUSES),
};

module.exports = CLASSES;
