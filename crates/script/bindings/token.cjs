// Keycloak's `AccessToken`, `IDToken` and `AccessTokenResponse`. Each changed claim becomes an effect.
/** @import { Dynamic, Methods, Properties } from "./types" */

const { accessor, javaObject, own, plain, state, unsupported } = require("./object.cjs");
const { array, list } = require("./collections.cjs");
const { map, set } = require("./map.cjs");

/** The claims that are bean properties, by property. */
const PROPERTIES = {
  id: "jti", issuer: "iss", subject: "sub", type: "typ", issuedFor: "azp", sessionId: "sid", nonce: "nonce",
  acr: "acr", scope: "scope", exp: "exp", iat: "iat", nbf: "nbf", auth_time: "auth_time",
};
/** Properties too, but Keycloak's mappers write these among the other claims, so each is null until a script sets it. */
const PROFILE = {
  name: "name", givenName: "given_name", familyName: "family_name", preferredUsername: "preferred_username",
  email: "email", emailVerified: "email_verified", picture: "picture", locale: "locale",
};

/** @type {(value: unknown) => Dynamic} */
function toJava(value) {
  if (Array.isArray(value)) return list(value.map(toJava));
  if (value === null || typeof value !== "object") return value;
  return map(Object.entries(value).map(([key, field]) => [key, toJava(field)]));
}

/**
 * @param {Properties} original The claims before the call.
 * @param {string[]} typed The claims that are not among the "other claims".
 */
function track(original, typed) {
  const entries = Object.entries(original);
  const fields = Object.fromEntries(entries.filter(([name]) => typed.includes(name)));
  const others = toJava(Object.fromEntries(entries.filter(([name]) => !typed.includes(name))));
  const current = () => /** @type {Properties} */ (Object.assign({}, plain(fields), plain(others)));
  const before = current();
  state.finish = () => {
    const after = current();
    for (const name of Object.keys({ ...before, ...after })) {
      const value = own(after, name) ?? null;
      if (JSON.stringify(value) !== JSON.stringify(own(before, name) ?? null)) state.effects.push({ claim: [name, value] });
    }
  };
  /** @type {Methods} */
  const methods = { getOtherClaims: () => others, setOtherClaims: (name, value) => void others.put(name, value) };
  return { fields, methods };
}

/** @type {(claims: Properties) => Dynamic} */
function token(claims) {
  const access = ["realm_access", "resource_access"];
  const { fields, methods } = track(claims, [...Object.values(PROPERTIES), ...access, "aud", "allowed-origins", "cnf"]);
  for (const [property, claim] of Object.entries(PROPERTIES)) {
    methods[accessor("get", property)] = () => fields[claim];
    methods[accessor("set", property)] = (value) => void (fields[claim] = value);
  }
  for (const [property, claim] of Object.entries(PROFILE)) {
    /** @type {unknown} */
    let assigned;
    methods[accessor("get", property)] = () => assigned;
    methods[accessor("set", property)] = (value) => methods.setOtherClaims(claim, (assigned = value));
  }
  if (fields.realm_access) fields.realm_access = roleAccess(fields.realm_access);
  const clients = map(Object.entries(fields.resource_access ?? {}).map(([id, of]) => [id, roleAccess(of)]));
  if (fields.resource_access) fields.resource_access = clients;
  const audience = () => [fields.aud ?? []].flat();
  const self = javaObject("AccessToken", {
    ...methods,
    getAudience: () => fields.aud && array(audience()),
    hasAudience: (name) => audience().includes(name),
    addAudience(name) {
      if (!audience().includes(name)) fields.aud = fields.aud ? [...audience(), name] : name;
      return self;
    },
    getRealmAccess: () => fields.realm_access,
    getResourceAccess: (id) => (id === undefined ? clients : clients.get(id)),
  }, { plain: () => null, read: (key) => (key === "resourceAccess" ? clients : undefined) });
  return self;
}

/** @type {(claim: Dynamic) => Dynamic} */
function roleAccess(claim) {
  const roles = set([claim.roles ?? []].flat(), "insertion");
  const self = javaObject("Access", {
    getRoles: () => roles,
    isUserInRole: (name) => roles.contains(name),
    addRole(name) {
      roles.add(name);
      return self;
    },
  }, { plain: () => ({ ...claim, roles }) });
  return self;
}

/** @type {(response: Properties) => Dynamic} */
function tokenResponse(response) {
  const properties = {
    expiresIn: "expires_in", refreshExpiresIn: "refresh_expires_in", tokenType: "token_type", scope: "scope",
    sessionState: "session_state", notBeforePolicy: "not-before-policy",
  };
  const { fields, methods } = track(response, Object.values(properties));
  for (const [property, field] of Object.entries(properties)) {
    methods[accessor("get", property)] = () => fields[field] ?? unsupported(`The ${field} of this response`);
  }
  return javaObject("AccessTokenResponse", methods);
}

module.exports = { token, tokenResponse };
