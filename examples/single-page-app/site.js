// Serves the application's files. Any static web server can take its place.

import { createHash } from "node:crypto";
import { readFile } from "node:fs/promises";

const JAVASCRIPT = "text/javascript";

/** The file and the content type of each path. Nothing else is served. */
const FILES = new Map([
  ["/", ["public/index.html", "text/html"]],
  ["/style.css", ["public/style.css", "text/css"]],
  ["/app.js", ["public/app.js", JAVASCRIPT]],
  ["/modules/oidc-client-ts.js", ["node_modules/oidc-client-ts/dist/esm/oidc-client-ts.js", JAVASCRIPT]],
  ["/modules/jwt-decode.js", ["node_modules/jwt-decode/build/esm/index.js", JAVASCRIPT]],
]);

/**
 * Creates the request listener that serves the application.
 *
 * @param {{ issuer: string, apiUrl: string }} settings The application reads them from `/config.json`.
 * @returns {import("node:http").RequestListener}
 */
export function createSite(settings) {
  return async (request, response) => {
    const path = request.url?.split("?")[0] ?? "";
    if (path === "/config.json") {
      response.writeHead(200, { "Content-Type": "application/json", "Cache-Control": "no-store" }).end(JSON.stringify(settings));
      return;
    }
    const [file, type] = FILES.get(path) ?? [];
    const text = file && (await readFile(new URL(file, import.meta.url), "utf8").catch(() => undefined));
    if (text === undefined) {
      response.writeHead(404, { "Content-Type": "text/plain" }).end("Not found\n");
      return;
    }
    response.setHeader("Content-Type", `${type}; charset=utf-8`);
    response.setHeader("Cache-Control", "no-store");
    if (type === "text/html") response.setHeader("Content-Security-Policy", contentSecurityPolicy(text, settings));
    response.end(text);
  };
}

/**
 * Allows only the page's own scripts, because any script in the page can read the tokens.
 *
 * @param {string} html
 * @param {{ issuer: string, apiUrl: string }} settings
 */
function contentSecurityPolicy(html, { issuer, apiUrl }) {
  const importMap = /<script type="importmap">(.*?)<\/script>/s.exec(html)?.[1] ?? "";
  return [
    "default-src 'self'",
    `script-src 'self' 'sha256-${createHash("sha256").update(importMap).digest("base64")}'`,
    `connect-src 'self' ${new URL(issuer).origin} ${apiUrl}`,
    "img-src 'self' data:",
    "base-uri 'none'",
    "frame-ancestors 'none'",
  ].join("; ");
}
