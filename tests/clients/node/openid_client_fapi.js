// A Node application with openid-client under each global client profile: see ../script.rs.
// It also sends the invalid requests that the FAPI specifications require a server to refuse.
import assert from 'node:assert/strict'
import { request } from 'node:https'
import { createInterface } from 'node:readline'
import * as client from 'openid-client'

/** @typedef {{ cert?: string, key?: string }} Identity */
/** @typedef {{ par?: boolean, jar?: boolean, jarm?: boolean, hybrid?: boolean, dpop?: boolean, open?: boolean }} Style */
/** @typedef {Record<string, string | undefined>} Fields */

const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]()
const { url, ca, own, foreign, administrator } = JSON.parse((await lines.next()).value)
const issuer = `${url}/realms/bank`
const REDIRECT = 'https://shop.example/callback'
const RSA = { modulusLength: 2048, publicExponent: new Uint8Array([1, 0, 1]), hash: 'SHA-256' }

/**
 * A `fetch` that trusts the server, presents a certificate and follows no redirect.
 * @param {Identity} identity
 * @returns {(url: string, options?: any) => Promise<Response>}
 */
const fetchAs = identity => (target, { method, headers, body } = {}) => new Promise((resolve, reject) => {
  request(target, { method, headers, ca, ...identity }, async answer => {
    const content = Buffer.concat(await answer.toArray())
    const fields = new Headers()
    for (const [name, values] of Object.entries(answer.headersDistinct)) values?.forEach(one => fields.append(name, one))
    resolve(new Response(content.length ? content : null, { status: answer.statusCode, headers: fields }))
  }).on('error', reject).end(body?.toString())
})
const plain = fetchAs({})
const FORM = { 'content-type': 'application/x-www-form-urlencoded' }

/** @type {(method: string, path: string, value?: object) => Promise<Response>} */
async function admin (method, path, value) {
  const headers = { authorization: `Bearer ${adminToken}`, 'content-type': 'application/json' }
  const answer = await plain(`${url}/admin/realms${path}`, { method, headers, body: JSON.stringify(value) })
  assert.ok(answer.ok, `${path}: ${await answer.clone().text()}`)
  return answer
}

const cookies = new Map()
/**
 * Signs alice in and presses a button of the consent page. Returns the redirect to the client, or the error page.
 * @param {URL} start
 * @returns {Promise<URL | 'page'>}
 */
async function browse (start, button = 'accept') {
  let [target, options] = [start.href, {}]
  while (!target.startsWith(REDIRECT)) {
    const cookie = [...cookies].map(pair => pair.join('=')).join('; ')
    const answer = await plain(target, { ...options, headers: { ...FORM, cookie } })
    for (const line of answer.headers.getSetCookie()) cookies.set(line.split('=')[0], line.split(/[=;]/)[1])
    if (answer.status === 400) return 'page'
    const [page, location] = [await answer.text(), answer.headers.get('location')]
    const action = page.match(/<form[^>]* action="([^"]*)"/)?.[1].replace(/&amp;|&#38;/g, '&')
    assert.ok(location ?? action, page)
    const body = new URLSearchParams(page.includes('name="password"') ? { username: 'alice', password: 'long walks' } : { [button]: 'Yes' })
    for (const [, name, value] of page.matchAll(/type="hidden"[^>]* name="([^"]*)" value="([^"]*)"/g)) body.set(name, value)
    options = location ? {} : { method: 'POST', body }
    target = new URL(location ?? action ?? '', target).href
  }
  return new URL(target)
}

/**
 * The OAuth error of an operation, `page` for an error page, or `accepted`.
 * @param {Promise<unknown>} operation
 */
const outcome = operation => operation.then(() => 'accepted', error => error.error ?? error.cause?.[0]?.parameters?.error ?? error.message)

const signing = await crypto.subtle.generateKey({ name: 'RSA-PSS', ...RSA }, true, ['sign'])
const { kty, n, e } = await crypto.subtle.exportKey('jwk', signing.publicKey)
const key = { key: signing.privateKey, kid: 'own' }
const pkcs8 = await crypto.subtle.exportKey('pkcs8', signing.privateKey)
const pkcs1 = { name: 'RSASSA-PKCS1-v1_5', hash: 'SHA-256' }
// The same key for RS256, which FAPI forbids.
const weak = {
  kid: 'own',
  key: await crypto.subtle.importKey('pkcs8', pkcs8, pkcs1, false, ['sign']),
  publicKey: await crypto.subtle.importKey('jwk', { kty, n, e }, pkcs1, true, ['verify'])
}

/**
 * Configures the library for a client.
 * @param {string} id
 * @param {Style} style
 * @param {{ identity?: Identity, authentication?: client.ClientAuth }} changes
 */
async function configure (id, style, { identity = style.dpop ? {} : own, authentication } = {}) {
  const execute = [client.enableNonRepudiationChecks]
  if (style.jarm) execute.push(client.useJwtResponseMode)
  if (style.hybrid) execute.push(client.useCodeIdTokenResponseType, client.enableDetachedSignatureResponseChecks)
  const algorithm = style.par || style.jar ? 'PS256' : 'RS256'
  const metadata = { id_token_signed_response_alg: algorithm, authorization_signed_response_alg: algorithm }
  authentication ??= style.open ? client.None() : client.PrivateKeyJwt(key)
  const options = { execute, [client.customFetch]: fetchAs(identity) }
  const config = await client.discovery(new URL(issuer), id, metadata, authentication, options)
  const DPoP = style.dpop ? client.getDPoPHandle(config, signing) : undefined
  return { id, style, config, DPoP }
}

/**
 * Sends an authorization request through the browser.
 * @param {Awaited<ReturnType<typeof configure>>} app
 * @param {{ fields?: Fields, claims?: object, signer?: client.PrivateKey, button?: string }} changes
 */
async function authorize ({ style, config, DPoP }, { fields, claims, signer = key, button } = {}) {
  const pkceCodeVerifier = client.randomPKCECodeVerifier()
  const all = {
    redirect_uri: REDIRECT, scope: 'openid', state: client.randomState(), nonce: client.randomNonce(),
    code_challenge: await client.calculatePKCECodeChallenge(pkceCodeVerifier), code_challenge_method: 'S256', ...fields
  }
  let parameters = new URLSearchParams(JSON.parse(JSON.stringify(all)))
  if (style.jar) {
    const options = { [client.modifyAssertion]: (/** @type {object} */ _, /** @type {object} */ payload) => { Object.assign(payload, claims) } }
    parameters = (await client.buildAuthorizationUrlWithJAR(config, parameters, signer, options)).searchParams
  }
  const start = style.par
    ? await client.buildAuthorizationUrlWithPAR(config, parameters, { DPoP })
    : client.buildAuthorizationUrl(config, parameters)
  const callback = await browse(start, button)
  if (callback === 'page') throw new Error('page')
  // The library reads no hybrid response without a nonce to compare, not even an error.
  const expectedNonce = all.nonce ?? (style.hybrid ? 'absent' : undefined)
  const checks = { pkceCodeVerifier, expectedState: all.state, expectedNonce, idTokenExpected: true }
  return { start, callback, checks }
}

/** @type {(app: Awaited<ReturnType<typeof configure>>, login: Awaited<ReturnType<typeof authorize>>) => ReturnType<typeof client.authorizationCodeGrant>} */
const redeem = ({ config, DPoP }, { callback, checks }) => client.authorizationCodeGrant(config, callback, checks, undefined, { DPoP })
/** @type {(...given: Parameters<typeof authorize>) => ReturnType<typeof redeem>} */
const signIn = async (app, changes) => redeem(app, await authorize(app, changes))

/**
 * The life of a conforming client's tokens. They are useless without its certificate or key.
 * @param {Awaited<ReturnType<typeof configure>>} app
 * @param {boolean} isBound
 */
async function conform (app, isBound) {
  const { id, style, config, DPoP } = app
  assert.equal(await outcome(signIn(app, { button: 'cancel' })), 'access_denied')
  const login = await authorize(app, { fields: { state: 's'.repeat(1000), nonce: 'n'.repeat(384) } })
  const tokens = await redeem(app, login)
  const fresh = await client.refreshTokenGrant(config, tokens.refresh_token ?? '', undefined, { DPoP })
  const sub = tokens.claims()?.sub ?? ''
  assert.equal((await client.fetchUserInfo(config, fresh.access_token, sub, { DPoP })).preferred_username, 'alice')
  const [userinfo, interaction] = [new URL(`${issuer}/protocol/openid-connect/userinfo`), crypto.randomUUID()]
  const headers = new Headers({ 'x-fapi-interaction-id': interaction })
  const answer = await client.fetchProtectedResource(config, fresh.access_token, userinfo, 'GET', null, headers, { DPoP })
  assert.equal(answer.headers.get('x-fapi-interaction-id'), interaction)
  assert.ok(answer.headers.has('date'))
  for (const identity of isBound ? [{}, foreign] : []) {
    const thief = await configure(id, { ...style, dpop: false }, { identity })
    assert.notEqual(await outcome(client.fetchUserInfo(thief.config, fresh.access_token, sub)), 'accepted')
  }
  if (isBound) {
    const unproven = await configure(id, { ...style, dpop: false }, { identity: {} })
    assert.match(await outcome(client.refreshTokenGrant(unproven.config, fresh.refresh_token ?? '')), /^invalid_(grant|request)$/)
    assert.match(await outcome(redeem(unproven, await authorize(app))), /^invalid_(grant|request)$/)
  }
  if (style.par) assert.equal(await browse(login.start), 'page')
  assert.equal(await outcome(redeem(app, login)), 'invalid_grant')
  assert.notEqual(await outcome(client.fetchUserInfo(config, tokens.access_token, sub, { DPoP })), 'accepted')
}

/**
 * The requests that a FAPI server refuses, and those with a small clock skew that it accepts.
 * @param {Awaited<ReturnType<typeof configure>>} app
 * @param {boolean} isFapi1
 */
async function deviate (app, isFapi1) {
  const { id, style, config } = app
  const now = Math.floor(Date.now() / 1000)
  /** @type {(expected: string, changes: Parameters<typeof authorize>[1]) => Promise<void>} */
  const expect = async (expected, changes) => assert.equal(await outcome(signIn(app, changes)), expected, JSON.stringify(changes))
  if (style.jar) {
    for (const claims of [{ exp: undefined }, { nbf: undefined }, { exp: now + 4200 }, { nbf: now - 4200 }, { aud: `${issuer}/x` }]) {
      await expect(style.par ? 'invalid_request_uri' : 'invalid_request_object', { claims })
    }
    const unverified = style.par ? 'invalid_request_object' : 'page'
    for (const claims of [{ exp: now - 3600 }, { aud: 'https://other.example' }]) await expect('invalid_request_object', { claims })
    await expect(unverified, { claims: { request_uri: 'urn:other' } })
    await expect(id.endsWith('older') ? 'invalid_request_object' : unverified, { signer: weak })
    await expect('accepted', { claims: { nbf: now + 8, aud: ['https://other.example', issuer] } })
    assert.equal(await outcome(signIn({ ...app, style: { ...style, jar: false } })), 'invalid_request')
  }
  if (style.par) {
    await expect('invalid_request', { fields: { code_challenge: undefined, code_challenge_method: undefined } })
    await expect('invalid_request', { fields: { code_challenge_method: 'plain' } })
    await expect('invalid_request', { fields: { redirect_uri: `${REDIRECT}/other` } })
  }
  await expect(isFapi1 ? 'invalid_request' : 'accepted', { fields: { nonce: undefined } })
  await expect('accepted', { fields: { state: undefined } })

  const { token_endpoint: tokenEndpoint } = config.serverMetadata()
  for (const [claims, expected] of [
    [{ aud: 'https://other.example' }, 'invalid_client'], [{ iss: 'other' }, 'invalid_client'], [{ sub: 'other' }, 'invalid_client'],
    [{ exp: now - 300 }, 'invalid_client'], [{ iat: now + 90, nbf: now + 90 }, 'invalid_client'],
    [{ iat: now + 8, nbf: now + 8 }, 'accepted'], [{ aud: [issuer, tokenEndpoint] }, isFapi1 ? 'accepted' : 'invalid_client']
  ]) {
    const authentication = client.PrivateKeyJwt(key, { [client.modifyAssertion]: (_, payload) => { Object.assign(payload, claims) } })
    assert.equal(await outcome(signIn(await configure(id, style, { authentication }))), expected, JSON.stringify(claims))
  }
  const outdated = await configure(id, style, { authentication: client.PrivateKeyJwt(weak) })
  assert.equal(await outcome(redeem(outdated, await authorize(app))), 'invalid_client')
  if (style.dpop) {
    await expect('invalid_request', { fields: { dpop_jkt: 'other' } })
    const other = client.getDPoPHandle(config, await client.randomDPoPKeyPair())
    assert.equal(await outcome(redeem({ ...app, DPoP: other }, await authorize(app))), 'invalid_request')
    const DPoP = client.getDPoPHandle(config, { privateKey: weak.key, publicKey: weak.publicKey })
    const tokens = await signIn(app)
    assert.equal(await outcome(client.fetchUserInfo(config, tokens.access_token, client.skipSubjectCheck, { DPoP })), 'invalid_dpop_proof')
  }
}

const login = new URLSearchParams({ grant_type: 'password', client_id: 'admin-cli', ...administrator })
const master = await plain(`${url}/realms/master/protocol/openid-connect/token`, { method: 'POST', headers: FORM, body: login })
const adminToken = Object(await master.json()).access_token
const credentials = [{ type: 'password', value: 'long walks' }]
const alice = { username: 'alice', enabled: true, email: 'alice@example.com', firstName: 'A', lastName: 'B', credentials }
await admin('POST', '', { realm: 'bank', enabled: true, users: [alice] })

/** @type {(profiles: string[]) => Promise<Response>} */
const enforce = profiles => admin('PUT', '/bank/client-policies/policies', {
  policies: [{ name: 'all', enabled: true, conditions: [{ condition: 'any-client', configuration: {} }], profiles }]
})

/** @type {(clientId: string, style: Style, more?: object) => Promise<Response>} */
const register = (clientId, style, more) => admin('POST', '/bank/clients', {
  clientId, redirectUris: [REDIRECT], publicClient: Boolean(style.open), implicitFlowEnabled: Boolean(style.hybrid),
  consentRequired: true, clientAuthenticatorType: 'client-jwt',
  attributes: { 'use.jwks.string': 'true', 'jwks.string': JSON.stringify({ keys: [{ kty, n, e, kid: 'own', use: 'sig' }] }), ...more },
  // A detached signature must name the same pairwise subject as the ID token from the token endpoint.
  protocolMappers: [{ name: 'pairwise', protocol: 'openid-connect', protocolMapper: 'oidc-sha256-pairwise-sub-mapper', config: {} }]
})

/** @type {[string, Style][]} */
const rounds = [
  ['fapi-1-baseline', {}],
  ['fapi-1-advanced', { jar: true, hybrid: true }],
  ['fapi-1-advanced', { jar: true, par: true, jarm: true }],
  ['fapi-2-security-profile', { par: true }],
  ['fapi-2-message-signing', { par: true, jar: true, jarm: true }],
  ['fapi-2-dpop-security-profile', { par: true, dpop: true }],
  ['fapi-2-dpop-message-signing', { par: true, jar: true, jarm: true, dpop: true }],
  ['oauth-2-1-for-confidential-client', {}],
  ['oauth-2-1-for-public-client', { open: true, dpop: true }]
]
const passed = []
for (const [round, [profile, style]] of rounds.entries()) {
  console.error(profile, style)
  const id = `shop-${round}`
  await enforce([profile])
  await register(id, style)
  const app = await configure(id, style)
  await conform(app, profile !== 'fapi-1-baseline')
  if (style.par || style.jar) await deviate(app, profile === 'fapi-1-advanced')
  passed.push(profile)
}

// No executor has configured a client from before the policy, so the algorithms are checked on each request.
const style = { par: true, jar: true, dpop: true }
await enforce([])
await register('older', style, { 'id.token.signed.response.alg': 'PS256', 'dpop.bound.access.tokens': 'true' })
await enforce(['fapi-2-dpop-message-signing'])
await deviate(await configure('older', style), false)
console.log(JSON.stringify({ profiles: new Set(passed).size }))
process.exit()
