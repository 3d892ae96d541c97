// The application: signs in with the authorization code flow and PKCE, calls the API, refreshes its tokens and signs out.

import { ErrorResponse, UserManager } from "oidc-client-ts";

/** @type {{ issuer: string, apiUrl: string }} */
const { issuer, apiUrl } = await (await fetch("/config.json")).json();

// The library uses PKCE, keeps the tokens in the tab's sessionStorage, and refreshes them a minute before they expire.
const users = new UserManager({
  authority: issuer,
  client_id: "orders-app",
  redirect_uri: `${location.origin}/`,
  post_logout_redirect_uri: `${location.origin}/`,
  scope: "openid profile email",
});

/** @param {string} id */
function element(id) {
  const found = document.getElementById(id);
  if (!found) throw new Error(`The page has no element ${id}.`);
  return found;
}

/**
 * Shows text as text. Users choose their own names, so a claim must never become HTML.
 *
 * @param {string} id
 * @param {string} text
 */
function setText(id, text) {
  element(id).textContent = text;
}

/** @param {import("oidc-client-ts").User | null} user */
function render(user) {
  element("signed-out").hidden = user !== null;
  element("signed-in").hidden = user === null;
  if (!user) return;
  const username = user.profile.preferred_username ?? user.profile.sub;
  setText("name", user.profile.name ?? username);
  setText("username", username);
  setText("expires", new Date((user.expires_at ?? 0) * 1000).toLocaleTimeString());
  setText("claims", JSON.stringify(user.profile, null, 2));
}

/** @param {unknown} error */
async function showError(error) {
  // Keyraft refuses the refresh token once the session has ended, for example by a logout in another tab.
  const hasEnded = error instanceof ErrorResponse && error.error === "invalid_grant";
  if (hasEnded) await users.removeUser();
  const reason = error instanceof Error ? error.message : error;
  setText("error", hasEnded ? "Your session has ended. Sign in again." : `That did not work: ${reason}`);
  element("error").hidden = false;
}

/** @type {Promise<import("oidc-client-ts").User | null> | undefined} */
let refreshing;

/** Gets new tokens. Simultaneous calls share one request, because the realm accepts each refresh token only once. */
function refresh() {
  refreshing ??= users.signinSilent().finally(() => (refreshing = undefined));
  return refreshing;
}

/** @param {string} path */
async function callApi(path) {
  setText("api-status", "");
  setText("api-body", "");
  /** @param {import("oidc-client-ts").User | null} user */
  const send = (user) => fetch(apiUrl + path, { headers: { Authorization: `Bearer ${user?.access_token}` } });

  let response = await send(await users.getUser());
  // The token may have expired while the computer slept.
  if (response.status === 401) response = await send(await refresh());

  setText("api-body", JSON.stringify(await response.json(), null, 2));
  setText("api-status", `GET ${path}: ${response.status} ${response.statusText}`);
  element("api-status").className = response.ok ? "accepted" : "refused";
}

/**
 * @param {string} id
 * @param {() => Promise<unknown>} action
 */
function onClick(id, action) {
  element(id).addEventListener("click", () => {
    element("error").hidden = true;
    action().catch(showError);
  });
}

onClick("sign-in", () => users.signinRedirect());
onClick("sign-out", () => users.signoutRedirect());
onClick("refresh", refresh);
onClick("load-orders", () => callApi("/orders"));
onClick("load-report", () => callApi("/report"));

// Keyraft sends the browser back with `state`, and with `code` or `error`.
if (new URLSearchParams(location.search).has("state")) {
  const callback = location.href;
  history.replaceState(null, "", "/");
  await users.signinRedirectCallback(callback).catch(showError);
}

let renewals = 0;
users.events.addUserLoaded((user) => {
  setText("renewals", String(++renewals));
  render(user);
});
users.events.addUserUnloaded(() => render(null));
users.events.addSilentRenewError(showError);
render(await users.getUser());
