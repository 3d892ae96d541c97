// `npm start`: runs Keyraft, the application and its API on loopback, until Ctrl-C.

import { spawn, spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import fs from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";

const FOLDER = path.dirname(fileURLToPath(import.meta.url));
const LOOPBACK = "127.0.0.1";

/** The variable that sets each port, with its default. */
const DEFAULT_PORTS = { SSO_PORT: 8080, APP_PORT: 5173, API_PORT: 3000 };

/** @param {string} file A path below the example's folder. */
function readJson(file) {
  return JSON.parse(fs.readFileSync(path.join(FOLDER, file), "utf8"));
}

/** Returns the ports of Keyraft, the application and the API, after checking that they are free. */
async function choosePorts() {
  /** @type {number[]} */
  const ports = [];
  for (const [variable, fallback] of Object.entries(DEFAULT_PORTS)) {
    const text = process.env[variable] || String(fallback);
    const port = Number(text);
    if (!/^\d+$/.test(text) || port < 1 || port > 65535) throw new Error(`${variable} must be a port from 1 to 65535, not "${text}".`);
    if (ports.includes(port)) throw new Error(`Port ${port} is chosen twice. Set ${variable} to another port.`);
    // A browser may resolve localhost to either address.
    for (const host of [LOOPBACK, "::1"]) {
      const code = await bindError(port, host);
      if (code === "EADDRINUSE") throw new Error(`Port ${port} is in use. Stop its program, or set ${variable} to a free port.`);
      if (code && host === LOOPBACK) throw new Error(`Port ${port} cannot be opened (${code}). Set ${variable} to another port.`);
    }
    ports.push(port);
  }
  return ports;
}

/**
 * Opens and closes a port, and returns the error code if that fails.
 *
 * @param {number} port
 * @param {string} host
 * @returns {Promise<string | undefined>}
 */
function bindError(port, host) {
  return new Promise((resolve) => {
    const probe = createServer();
    probe.on("error", (/** @type {NodeJS.ErrnoException} */ error) => resolve(error.code));
    probe.listen(port, host, () => probe.close(() => resolve(undefined)));
  });
}

/** Installs the versions in `package-lock.json`, unless they are installed. */
function installDependencies() {
  const isInstalled = Object.entries(readJson("package-lock.json").packages).every(([folder, { version }]) => {
    const manifest = path.join(folder, "package.json");
    return fs.existsSync(path.join(FOLDER, manifest)) && readJson(manifest).version === version;
  });
  if (isInstalled) return;
  console.log("Installing dependencies…");
  const npm = spawnSync("npm", ["ci", "--ignore-scripts", "--no-audit", "--no-fund"], { cwd: FOLDER, stdio: "inherit" });
  if (npm.status !== 0) throw new Error("The dependencies could not be installed. Run `npm ci` to see why.");
}

/** @param {string} file */
function isProgram(file) {
  try {
    fs.accessSync(file, fs.constants.X_OK);
    return fs.statSync(file).isFile();
  } catch {
    return false;
  }
}

/** @param {string} name */
function findOnPath(name) {
  return (process.env.PATH ?? "").split(path.delimiter).map((folder) => path.resolve(folder, name)).find(isProgram);
}

/**
 * Finds Keyraft in `$KEYRAFT`, on the `PATH`, or as source code in the checkout around this example.
 *
 * @returns {{ program: string, args: string[], cwd?: string }}
 */
function findKeyraft() {
  const chosen = process.env.KEYRAFT;
  if (chosen) {
    // npm changes the working directory, and keeps the user's in INIT_CWD.
    const program = chosen.includes(path.sep) ? path.resolve(process.env.INIT_CWD ?? "", chosen) : findOnPath(chosen);
    if (!program || !isProgram(program)) throw new Error(`KEYRAFT is "${chosen}", which is not an executable file.`);
    return { program, args: [] };
  }
  const installed = findOnPath("keyraft");
  if (installed) return { program: installed, args: [] };

  const checkout = path.join(FOLDER, "../..");
  const cargo = findOnPath("cargo");
  if (!cargo || !fs.existsSync(path.join(checkout, "crates/keyraft/Cargo.toml"))) {
    throw new Error("Keyraft was not found. Put keyraft on the PATH, or set KEYRAFT to the path of the binary.");
  }
  console.log("Building Keyraft with cargo. The first build takes several minutes.");
  return { program: cargo, args: ["run", "--package", "keyraft", "--"], cwd: checkout };
}

/**
 * Starts Keyraft with `realm.json` and a temporary data folder. This process exits when Keyraft does, and stops it on a signal.
 *
 * @param {{ port: number, appUrl: string, adminPassword: string }} settings
 * @returns {() => void} Stops Keyraft, and thereby this process.
 */
function startKeyraft({ port, appUrl, adminPassword }) {
  const { program, args, cwd } = findKeyraft();
  const data = fs.mkdtempSync(path.join(tmpdir(), "keyraft-example-"));
  process.on("exit", () => fs.rmSync(data, { recursive: true, force: true }));
  fs.mkdirSync(path.join(data, "import"));
  fs.copyFileSync(path.join(FOLDER, "realm.json"), path.join(data, "import/realm.json"));

  // Settings in the user's shell could point the example, with its well-known passwords, at a real database.
  const inherited = Object.entries(process.env).filter(([name]) => !/^(KEYRAFT|KC|KCRAW|KEYCLOAK)(_|$)/.test(name));
  const keyraft = spawn(program, [...args, "start-dev", "--import-realm"], {
    cwd: cwd ?? data,
    stdio: ["ignore", "ignore", "inherit"],
    env: {
      ...Object.fromEntries(inherited),
      APP_URL: appUrl,
      KEYRAFT_DATA_DIR: data,
      KEYRAFT_HOSTNAME: `http://localhost:${port}`,
      KEYRAFT_HTTP_HOST: LOOPBACK,
      KEYRAFT_HTTP_PORT: String(port),
      KEYRAFT_HTTP_MANAGEMENT_PORT: "0",
      KEYRAFT_LOG_LEVEL: "warn",
      KEYRAFT_BOOTSTRAP_ADMIN_USERNAME: "admin",
      KEYRAFT_BOOTSTRAP_ADMIN_PASSWORD: adminPassword,
    },
  });

  let isStopping = false;
  const stop = () => {
    isStopping = true;
    if (!keyraft.killed) keyraft.kill();
  };
  process.on("SIGTERM", stop);
  process.on("SIGHUP", stop);
  process.on("SIGINT", () => {
    // Ctrl-C in a terminal reaches Keyraft too, and a second signal would cut its shutdown short.
    isStopping = true;
    setTimeout(stop, 2000);
  });
  process.prependListener("exit", stop);
  keyraft.on("error", (error) => console.error(`${program} could not be started: ${error.message}`));
  keyraft.on("close", (code, signal) => {
    if (isStopping) process.exit();
    console.error(`Keyraft stopped (${signal ?? `exit code ${code}`}).`);
    process.exit(1);
  });
  return stop;
}

/**
 * Waits until the realm answers. There is no time limit, because cargo may still be building.
 *
 * @param {string} issuer
 */
async function waitForRealm(issuer) {
  for (;;) {
    const response = await fetch(`${issuer}/.well-known/openid-configuration`).catch(() => undefined);
    await response?.body?.cancel();
    if (response?.ok) return;
    await sleep(200);
  }
}

/** @type {(() => void) | undefined} */
let stopKeyraft;
try {
  const [ssoPort, appPort, apiPort] = await choosePorts();
  const realm = readJson("realm.json");
  const issuer = `http://localhost:${ssoPort}/realms/${realm.realm}`;
  const appUrl = `http://localhost:${appPort}`;
  const apiUrl = `http://localhost:${apiPort}`;
  const adminPassword = randomBytes(12).toString("hex");

  installDependencies();
  const { createApi } = await import("./api.js");
  const { createSite } = await import("./site.js");
  stopKeyraft = startKeyraft({ port: ssoPort, appUrl, adminPassword });
  await once(createServer(createApi({ issuer, appOrigin: appUrl })).listen(apiPort, LOOPBACK), "listening");
  await once(createServer(createSite({ issuer, apiUrl })).listen(appPort, LOOPBACK), "listening");
  await waitForRealm(issuer);

  console.log(`
Open ${appUrl}/ and sign in as

  alice  with the password alice-password  (has the role manager)
  bob    with the password bob-password

API:           ${apiUrl}/orders
Admin console: http://localhost:${ssoPort}/admin/ (admin, password ${adminPassword})

Press Ctrl-C to stop. Changes that you make are not kept.`);
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 1;
  stopKeyraft?.();
}
