// The globals of an authenticator, its `AuthenticationFlowContext`, and the changes that it can make to its user.
/** @import { Authentication, Dynamic, Lists, Methods, User } from "./types" */

const { dataOf, isA, itemsOf, javaObject, state, stringIn, unsupported } = require("./object.cjs");
const { user } = require("./user.cjs");

const { input, effects } = state;
const login = /** @type {{input: Authentication}} */ (input.call).input;
// A note may have any name, even `__proto__`.
for (const notes of [login.authNotes, login.sessionNotes]) Object.setPrototypeOf(notes, null);
/** @type {() => Dynamic} */
const getUser = () => user(input.user);
/** @type {() => Dynamic} */
const getRealm = () => require("./realm.cjs").realm;
/** @type {() => Dynamic} */
const getSession = () => require("./session.cjs").keycloakSession;
const request = () => require("./request.cjs");

/** @type {(data: User, attributes: Lists) => Methods} */
function userSetters(data, attributes) {
  /** @type {(name: string, values: unknown[]) => void} */
  function setAttribute(name, values) {
    if (["username", "email", "firstName", "lastName"].includes(name)) unsupported(`Changing the ${name}`);
    const texts = values.filter((value) => value != null).map(String);
    if (texts.length > 0) attributes[name] = texts;
    else delete attributes[name];
    effects.push({ userAttribute: [name, texts] });
  }
  /** @type {(effect: string, field: "roles" | "groups" | "requiredActions", id: string, isAdded: boolean) => void} */
  function change(effect, field, id, isAdded) {
    data[field] = data[field].filter((other) => other !== id).concat(isAdded ? id : []);
    effects.push({ [effect]: [id, isAdded] });
  }
  return {
    setSingleAttribute: (name, value) => setAttribute(name, [value]),
    setAttribute: (name, values) => setAttribute(name, itemsOf(values)),
    removeAttribute: (name) => setAttribute(name, []),
    addRequiredAction: (action) => change("requiredAction", "requiredActions", String(action), true),
    removeRequiredAction: (action) => change("requiredAction", "requiredActions", String(action), false),
    grantRole: (role) => change("role", "roles", dataOf(role, "RoleModel").properties.id, true),
    deleteRoleMapping: (role) => change("role", "roles", dataOf(role, "RoleModel").properties.id, false),
    joinGroup: (group) => change("group", "groups", dataOf(group, "GroupModel").properties.id, true),
    leaveGroup: (group) => change("group", "groups", dataOf(group, "GroupModel").properties.id, false),
  };
}

/** @type {(name: string, value: unknown) => void} */
function setAuthNote(name, value) {
  const text = value == null ? null : String(value);
  if (text === null) delete login.authNotes[name];
  else login.authNotes[name] = text;
  effects.push({ authNote: [name, text] });
}

const authenticationSession = javaObject("AuthenticationSessionModel", {
  getRealm,
  getAuthenticatedUser: getUser,
  getClient: () => require("./client.cjs").client(input.client),
  getClientNote: (name) => stringIn(login.clientNotes, name),
  getClientNotes: () => require("./map.cjs").ofStrings(login.clientNotes),
  getAuthNote: (name) => stringIn(login.authNotes, name),
  setAuthNote,
  removeAuthNote: (name) => setAuthNote(name, null),
  getUserSessionNotes: () => require("./map.cjs").ofStrings(login.sessionNotes),
  setUserSessionNote(name, value) {
    if (value != null) effects.push({ sessionNote: [name, (login.sessionNotes[name] = String(value))] });
    else if (Object.hasOwn(login.sessionNotes, name)) unsupported("Removing a note of the user session");
  },
}, { properties: { protocol: login.protocol, redirectUri: login.redirectUri } });

/** @type {string?} */
let errorMessage = null;

/** The only page that a script can make is the error page. @type {Dynamic} */
const form = javaObject("LoginFormsProvider", {
  setError(message, parameters) {
    if ([parameters ?? []].flat().length > 0) unsupported("A parameter of an error message");
    errorMessage = String(message);
    return form;
  },
  createErrorPage: (status) =>
    javaObject("Response", {}, { data: { message: errorMessage, status: dataOf(status, "Status") } }),
});

/** @type {(error: unknown, page?: unknown) => void} */
function failure(error, page) {
  // Set first, so that a script which catches a bad argument does not keep an earlier success.
  state.verdict = { failure: { error: "INTERNAL_ERROR" } };
  const shown = page == null ? {} : dataOf(page, "Response");
  state.verdict = { failure: { error: dataOf(error, "AuthenticationFlowError"), ...shown } };
}

/** @type {(page: unknown) => void} */
function challenge(page) {
  if (!isA(page, "Response")) unsupported("This challenge");
  state.verdict = { failure: { error: "ACCESS_DENIED", ...dataOf(page, "Response") } };
}

const context = javaObject("AuthenticationFlowContext", {
  success: () => void (state.verdict = "allow"),
  attempted: () => void (state.verdict = "attempted"),
  failure,
  failureChallenge: failure,
  challenge,
  forceChallenge: challenge,
  forkWithErrorMessage(message) {
    state.verdict = { failure: { error: "ACCESS_DENIED", message: dataOf(message, "FormMessage") } };
  },
  clearUser() {
    state.finish = () => {
      if (typeof state.verdict !== "object") unsupported("clearUser without a failure");
    };
  },
  form: () => form,
  getUser,
  getRealm,
  getSession,
  getAuthenticationSession: () => authenticationSession,
  getHttpRequest: () => request().httpRequest,
  getUriInfo: () => request().uri,
  getConnection: () => request().connection,
  getAuthenticatorConfig: () =>
    login.config &&
    javaObject("AuthenticatorConfigModel", {}, { properties: { config: require("./map.cjs").ofStrings(login.config) } }),
});

/** @type {Record<string, () => unknown>} */
const bindings = {
  script: () => javaObject("ScriptModel", {}, { properties: { name: input.name, description: input.description } }),
  session: getSession,
  httpRequest: () => request().httpRequest,
  authenticationSession: () => authenticationSession,
  LOG: () => require("./log.cjs").logger,
};

module.exports = { authenticationSession, bindings, context, userSetters };
