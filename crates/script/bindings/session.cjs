// Keycloak's `KeycloakSession`, `UserSessionModel` and `AuthenticatedClientSessionModel`.
/** @import { Dynamic, Methods, Properties, Strings } from "./types" */

const { ask, javaObject, own, state, stream, stringIn, unsupported } = require("./object.cjs");
const { user } = require("./user.cjs");

const { input } = state;
/** @type {() => Dynamic} */
const getRealm = () => require("./realm.cjs").realm;
const request = () => require("./request.cjs");

/** @type {(notes: Strings) => Methods} */
const noteGetters = (notes) => ({
  getNote: (name) => stringIn(notes, name),
  getNotes: () => require("./map.cjs").ofStrings(notes),
});

const sessionData = () => input.session ?? unsupported("The user session of this request");

/** @type {(id: string) => Dynamic} */
function clientSession(id) {
  const data = own(sessionData().clients, id);
  if (!data) return null;
  return javaObject("AuthenticatedClientSessionModel", {
    ...noteGetters(data.notes),
    getClient: () => getRealm().getClientById(id),
    getProtocol: () => getRealm().getClientById(id).getProtocol(),
    getUserSession: userSession,
    getRealm,
  }, { properties: data.properties });
}

/** @type {() => Dynamic} */
const userSession = () =>
  javaObject("UserSessionModel", {
    // A token without a stored session, such as a service account's, still has its user and realm.
    ...(input.session ? noteGetters(input.session.notes) : {}),
    getUser: () => user(input.user),
    getRealm,
    getAuthenticatedClientSessionByClient: clientSession,
    getAuthenticatedClientSessions: () =>
      require("./map.cjs").map(Object.keys(sessionData().clients).map((id) => [id, clientSession(id)])),
  }, { properties: input.session?.properties });

/** @type {(of: Dynamic) => Dynamic[]} */
const federatedIdentities = (of) =>
  (ask({ federatedIdentities: of.getId() }) ?? unsupported("The identities of a user who is not stored")).map(
    (/** @type {Properties} */ properties) => javaObject("FederatedIdentityModel", {}, { properties }),
  );

const keycloakSession = javaObject("KeycloakSession", {
  getContext: () => javaObject("KeycloakContext", {
    getRealm,
    getClient: () => require("./client.cjs").client(input.client),
    getConnection: () => request().connection,
    getRequestHeaders: () => request().headers,
    getHttpRequest: () => request().httpRequest,
    getUri: () => request().uri,
    ...(input.call.kind === "authenticate"
      ? { getAuthenticationSession: () => require("./authenticator.cjs").authenticationSession }
      : {}),
  }),
  users: () => javaObject("UserProvider", {
    getUserById: (_realm, id) => user(ask({ user: id })),
    getUserByUsername: (_realm, name) => user(ask({ userByUsername: name })),
    getUserByEmail: (_realm, email) => user(ask({ userByEmail: email })),
    getServiceAccount: (client) => user(ask({ serviceAccount: client.getId() })),
    getFederatedIdentitiesStream: (_realm, of) => stream(federatedIdentities(of)),
    getFederatedIdentity: (_realm, of, alias) => federatedIdentities(of).find((link) => link.identityProvider === alias),
  }),
  clients: () => javaObject("ClientProvider", {
    getClientById: (realm, id) => realm.getClientById(id),
    getClientByClientId: (realm, id) => realm.getClientByClientId(id),
  }),
}, { removed: ["userCredentialManager"] });

module.exports = { clientSession, keycloakSession, userSession };
