// The API. It has no sessions and no secret: each request brings an access token, which is checked with the realm's public keys.

import { createRemoteJWKSet, errors, jwtVerify } from "jose";

/** The API's client ID in the realm. Tokens must name it in `aud`, and its roles are listed under it. */
const AUDIENCE = "orders-api";

const ORDERS = [
  { id: 1001, item: "Notebook", total: 12 },
  { id: 1002, item: "Desk lamp", total: 48 },
];

/** @typedef {{ preferred_username?: string, resource_access?: Record<string, { roles?: string[] }> }} Claims */
/** @typedef {{ status: number, body?: object, headers?: Record<string, string> }} Reply */

/** @type {Record<string, { role?: string, read: (claims: Claims) => object }>} */
const ROUTES = {
  "/orders": { read: (claims) => ({ user: claims.preferred_username, orders: ORDERS }) },
  "/report": { role: "manager", read: () => ({ orders: ORDERS.length, revenue: ORDERS.reduce((sum, { total }) => sum + total, 0) }) },
};

/**
 * Creates the API's request listener.
 *
 * @param {{ issuer: string, appOrigin: string }} settings The realm's URL, and the one origin whose scripts may read responses.
 * @returns {import("node:http").RequestListener}
 */
export function createApi({ issuer, appOrigin }) {
  // jose caches the keys, and fetches them again when a token names a new one.
  const keys = createRemoteJWKSet(new URL(`${issuer}/protocol/openid-connect/certs`));

  /**
   * Returns the claims of a valid access token, or `undefined` for any other text.
   *
   * @param {string} token
   * @returns {Promise<Claims | undefined>}
   * @throws If the realm's keys cannot be fetched.
   */
  async function verify(token) {
    try {
      const { payload } = await jwtVerify(token, keys, { issuer, audience: AUDIENCE, algorithms: ["RS256"], requiredClaims: ["exp"] });
      // ID tokens and logout tokens are signed with the same key.
      return payload.typ === "Bearer" ? /** @type {Claims} */ (payload) : undefined;
    } catch (error) {
      if (isInvalidToken(error)) return undefined;
      throw error;
    }
  }

  /**
   * @param {import("node:http").IncomingMessage} request
   * @returns {Promise<Reply>}
   */
  async function answer(request) {
    const path = request.url?.split("?")[0] ?? "";
    if (!Object.hasOwn(ROUTES, path)) return { status: 404, body: { error: "There is no such path." } };
    const route = ROUTES[path];
    // The browser's CORS preflight, which never has a token.
    if (request.method === "OPTIONS") return { status: 204, headers: { "Access-Control-Allow-Headers": "Authorization" } };
    if (request.method !== "GET") return { status: 405, body: { error: "Use GET." }, headers: { Allow: "GET, OPTIONS" } };

    const token = /^Bearer +(\S+)$/i.exec(request.headers.authorization ?? "")?.[1];
    if (!token) return refusal(401, "Bearer", "The request has no access token.");
    const claims = await verify(token);
    if (!claims) return refusal(401, 'Bearer error="invalid_token"', "The access token is not valid.");

    const roles = claims.resource_access?.[AUDIENCE]?.roles ?? [];
    if (route.role && !roles.includes(route.role)) {
      return refusal(403, 'Bearer error="insufficient_scope"', `You need the role ${route.role}.`);
    }
    return { status: 200, body: route.read(claims) };
  }

  return async (request, response) => {
    const { status, body, headers } = await answer(request).catch((error) => {
      console.error(`The API cannot check tokens: ${error}`);
      return /** @type {Reply} */ ({ status: 503, body: { error: "The API cannot check tokens at the moment." } });
    });
    response.writeHead(status, {
      // Also on errors, because the browser would otherwise hide their status from the application.
      "Access-Control-Allow-Origin": appOrigin,
      "Cache-Control": "no-store",
      "Content-Type": "application/json",
      ...headers,
    });
    response.end(body && JSON.stringify(body));
  };
}

/**
 * Tells a bad token from a failure to fetch the keys, after which signing in again would not help the user.
 *
 * @param {unknown} error
 */
function isInvalidToken(error) {
  const fetchFailures = [errors.JOSEError.code, errors.JWKSTimeout.code, errors.JWKSInvalid.code];
  return error instanceof errors.JOSEError && !fetchFailures.includes(error.code);
}

/**
 * Builds an error response of RFC 6750.
 *
 * @param {number} status
 * @param {string} challenge
 * @param {string} error
 * @returns {Reply}
 */
function refusal(status, challenge, error) {
  return { status, body: { error }, headers: { "WWW-Authenticate": challenge } };
}
