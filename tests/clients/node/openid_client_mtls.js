// A Node application with openid-client that authenticates and holds its tokens by a TLS certificate: see ../mtls.rs.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { X509Certificate, createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { request } from 'node:https'
import { createInterface } from 'node:readline'
import * as client from 'openid-client'

/** @typedef {import('node:https').RequestOptions & { cert?: string }} Identity */

const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]()
process.chdir(JSON.parse((await lines.next()).value).folder)

/**
 * Makes `name.crt` and `name.key`. Without extensions, OpenSSL before 3.2 issues a certificate of version 1.
 * @param {string} name
 * @param {string} subject
 * @param {string} [issuer] Without one, the certificate is self-signed.
 * @param {string} [extension]
 * @returns {{ cert: string, key: string }}
 */
function issue (name, subject, issuer, extension) {
  const key = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-keyout', `${name}.key`, '-subj', subject]
  const made = ['req', ...key, ...issuer ? [] : ['-x509', '-out', `${name}.crt`], ...extension ? ['-addext', extension] : []]
  const input = execFileSync('openssl', made, { stdio: 'pipe' })
  const signer = ['-CA', `${issuer}.crt`, '-CAkey', `${issuer}.key`, '-copy_extensions', 'copy', '-out', `${name}.crt`]
  if (issuer) execFileSync('openssl', ['x509', '-req', ...signer], { input, stdio: 'pipe' })
  return { cert: readFileSync(`${name}.crt`, 'utf8'), key: readFileSync(`${name}.key`, 'utf8') }
}

const SUBJECT = '/O=Acme/CN=shop'
const ca = issue('ca', '/O=Acme/CN=root').cert
issue('server', '/CN=localhost', 'ca', 'subjectAltName=DNS:localhost')
const own = issue('own', SUBJECT, 'ca', 'extendedKeyUsage=clientAuth')
const renewed = issue('renewed', SUBJECT, 'ca')
const other = issue('other', '/O=Acme/CN=other', 'ca', 'extendedKeyUsage=clientAuth')
const selfSigned = issue('self', SUBJECT)
console.log('{}')
const { url, alias, required, administrator } = JSON.parse((await lines.next()).value)
const issuer = `${url}/realms/mtls`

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
/** @type {(id: string, identity: Identity, method?: client.ClientAuth, realm?: string) => Promise<client.Configuration>} */
const connect = (id, identity, method = client.TlsClientAuth(), realm = issuer) =>
  client.discovery(new URL(realm), id, { use_mtls_endpoint_aliases: true }, method, { [client.customFetch]: fetchAs(identity) })
/** @type {(operation: Promise<unknown>) => Promise<string>} */
const outcome = operation => operation.then(() => 'ok', error => error.error ?? error.cause?.[0]?.parameters?.error ?? error.code)
/** @type {(token?: string) => unknown} */
const binding = (token = '') => JSON.parse(Buffer.from(token.split('.')[1], 'base64url').toString()).cnf?.['x5t#S256']
/** @type {(identity: { cert: string }) => string} */
const thumbprint = ({ cert }) => createHash('sha256').update(new X509Certificate(cert).raw).digest('base64url')

if (required) {
  /** @type {(identity: Identity) => Promise<boolean>} */
  const connects = identity => fetchAs(identity)(`${url}/realms/master`).then(answer => answer.ok, () => false)
  for (const maxVersion of /** @type {const} */ (['TLSv1.2', 'TLSv1.3'])) {
    const found = await Promise.all([own, renewed, selfSigned, {}].map(one => connects({ ...one, maxVersion })))
    assert.deepEqual(found, [true, true, false, false], maxVersion)
  }
  console.log('"done"')
  process.exit()
}

const master = await connect('admin-cli', {}, client.None(), `${url}/realms/master`)
const adminToken = (await client.genericGrantRequest(master, 'password', administrator)).access_token
/** @type {(method: string, path: string, value?: object) => Promise<any>} */
async function admin (method, path, value) {
  const headers = { authorization: `Bearer ${adminToken}`, 'content-type': 'application/json' }
  const answer = await fetchAs({})(`${url}/admin/realms${path}`, { method, headers, body: JSON.stringify(value) })
  const text = await answer.text()
  assert.ok(answer.ok, `${path}: ${text}`)
  return text && JSON.parse(text)
}

const BOUND = { 'tls.client.certificate.bound.access.tokens': 'true' }
const EXACT = { 'x509.subjectdn': 'CN=shop,O=Acme', 'x509.allow.regex.pattern.comparison': 'false' }
const REDIRECT = 'https://shop.example/callback'
const usual = { serviceAccountsEnabled: true, directAccessGrantsEnabled: true, redirectUris: [REDIRECT] }
const grants = { 'standard.token.exchange.enabled': 'true', 'oauth2.device.authorization.grant.enabled': 'true' }
const audience = {
  name: 'self', protocol: 'openid-connect', protocolMapper: 'oidc-audience-mapper',
  config: { 'included.client.audience': 'shop', 'access.token.claim': 'true' }
}
const clients = Object.entries({
  shop: { ...EXACT, ...BOUND, ...grants, 'x509.casubjectdn': 'CN=root, O=Acme' },
  older: EXACT,
  pattern: { 'x509.subjectdn': 'CN=sh.., O=Acme|O=Acme,CN=sh..' },
  literal: { ...EXACT, 'x509.subjectdn': 'CN=sh..,O=Acme' },
  'other-ca': { ...EXACT, 'x509.casubjectdn': 'CN=elsewhere' },
  nameless: {}
}).map(([clientId, attributes]) => ({ ...usual, clientId, clientAuthenticatorType: 'client-x509', attributes }))
const alice = {
  username: 'alice', enabled: true, email: 'alice@example.com', firstName: 'A', lastName: 'L',
  credentials: [{ type: 'password', value: 'long walks' }],
  clientRoles: { account: ['view-profile'], 'realm-management': ['view-realm'] }
}
await admin('POST', '', {
  realm: 'mtls', enabled: true, users: [alice],
  clients: [
    { ...clients[0], protocolMappers: [audience], authorizationServicesEnabled: true }, ...clients.slice(1),
    { ...usual, clientId: 'app', publicClient: true, serviceAccountsEnabled: false, attributes: BOUND }
  ]
})

// Client authentication. A subject counts only in a certificate of the trusted CA.
for (const [id, identity, expected] of /** @type {[string, Identity, string][]} */ ([
  ['shop', own, 'ok'], ['shop', { ...own, maxVersion: 'TLSv1.2' }, 'ok'], ['shop', renewed, 'ok'], ['pattern', own, 'ok'],
  ['shop', {}, 'invalid_client'], ['shop', other, 'invalid_client'], ['older', selfSigned, 'invalid_client'],
  ['pattern', other, 'invalid_client'], ['pattern', selfSigned, 'invalid_client'], ['literal', own, 'invalid_client'],
  ['other-ca', own, 'invalid_client'], ['nameless', own, 'invalid_client']
])) assert.equal(await outcome(client.clientCredentialsGrant(await connect(id, identity))), expected, id)

// The life of bound tokens. `second` authenticates as the same client with another certificate.
const [shop, second] = [await connect('shop', own), await connect('shop', renewed)]
const endpoints = shop.serverMetadata().mtls_endpoint_aliases
assert.equal(endpoints?.token_endpoint, `${alias}/realms/mtls/protocol/openid-connect/token`)
const LOGIN = { username: 'alice', password: 'long walks', scope: 'openid' }
const begun = await fetchAs({})((await client.buildAuthorizationUrlWithPAR(shop, { redirect_uri: REDIRECT, scope: 'openid' })).href)
const cookie = begun.headers.getSetCookie().map(line => line.split(';')[0]).join('; ')
const login = new URL(begun.headers.get('location') ?? '', url)
assert.equal(login.origin, url, login.href)
const page = await fetchAs({})(login.href, { headers: { cookie } })
const FORM = { 'content-type': 'application/x-www-form-urlencoded' }
const [html, body] = [await page.text(), new URLSearchParams(LOGIN)]
for (const [, name, value] of html.matchAll(/type="hidden"[^>]* name="([^"]*)" value="([^"]*)"/g)) body.set(name, value)
const action = html.match(/<form[^>]* action="([^"]*)"/)?.[1].replace(/&amp;|&#38;/g, '&')
const cookies = [...page.headers.getSetCookie().map(line => line.split(';')[0]), cookie].join('; ')
const back = await fetchAs({})(new URL(action ?? '', url).href, { method: 'POST', headers: { ...FORM, cookie: cookies }, body })
assert.equal(back.status, 302, `${html} ${await back.text()}`)
const tokens = await client.authorizationCodeGrant(shop, new URL(back.headers.get('location') ?? ''))
const [access, refresh] = [tokens.access_token, tokens.refresh_token ?? '']
assert.deepEqual([binding(access), binding(refresh), tokens.token_type], [thumbprint(own), thumbprint(own), 'bearer'])
assert.deepEqual((await client.tokenIntrospection(shop, access)).cnf, { 'x5t#S256': thumbprint(own) })
assert.ok((await client.initiateDeviceAuthorization(shop, {})).device_code)

const server = (await admin('GET', '/mtls/clients?clientId=shop'))[0].id
await admin('POST', `/mtls/clients/${server}/authz/resource-server/resource`, { name: 'till' })
await admin('PUT', `/mtls/clients/${server}/authz/resource-server`, { policyEnforcementMode: 'DISABLED' })
const subject = { subject_token: access, subject_token_type: 'urn:ietf:params:oauth:token-type:access_token' }
for (const [grant, parameters, refusal] of /** @type {[string, Record<string, string>, string][]} */ ([
  ['refresh_token', { refresh_token: refresh }, 'unauthorized_client'],
  ['urn:ietf:params:oauth:grant-type:token-exchange', subject, 'invalid_request'],
  ['urn:ietf:params:oauth:grant-type:uma-ticket', { subject_token: access, audience: 'shop' }, 'unauthorized_client']
])) {
  assert.equal(await outcome(client.genericGrantRequest(second, grant, parameters)), refusal, grant)
  assert.equal(binding((await client.genericGrantRequest(shop, grant, parameters)).access_token), thumbprint(own), grant)
}
for (const resource of [endpoints?.userinfo_endpoint ?? '', `${alias}/admin/realms/mtls`, `${alias}/realms/mtls/account`]) {
  const headers = { authorization: `Bearer ${access}`, accept: 'application/json' }
  const answers = await Promise.all([own, renewed, {}].map(identity => fetchAs(identity)(resource, { headers })))
  assert.deepEqual(answers.map(answer => answer.status), [200, 401, 401], resource)
}
const logout = { method: 'POST', headers: FORM, body: new URLSearchParams({ client_id: 'shop', refresh_token: refresh }) }
for (const [identity, status] of /** @type {const} */ ([[renewed, 401], [own, 204]])) {
  assert.equal((await fetchAs(identity)(`${alias}/realms/mtls/protocol/openid-connect/logout`, logout)).status, status)
}

// A public client binds its tokens to any certificate, and to a DPoP key as well.
const app = await connect('app', selfSigned, client.None())
const DPoP = client.getDPoPHandle(app, await client.randomDPoPKeyPair())
const twice = await client.genericGrantRequest(app, 'password', LOGIN, { DPoP })
assert.deepEqual([binding(twice.access_token), twice.token_type], [thumbprint(selfSigned), 'dpop'])
await client.refreshTokenGrant(app, twice.refresh_token ?? '', {}, { DPoP })
assert.equal(await outcome(client.genericGrantRequest(await connect('app', {}, client.None()), 'password', LOGIN)), 'invalid_request')

// A client assertion may name the alias of the endpoint.
const pair = await crypto.subtle.generateKey({ name: 'ECDSA', namedCurve: 'P-256' }, true, ['sign'])
const published = JSON.stringify({ keys: [{ ...await crypto.subtle.exportKey('jwk', pair.publicKey), key_ops: undefined, use: 'sig' }] })
const signing = { ...BOUND, 'use.jwks.string': 'true', 'jwks.string': published }
await admin('POST', '/mtls/clients', { ...usual, clientId: 'signer', clientAuthenticatorType: 'client-jwt', attributes: signing })
const toAlias = client.PrivateKeyJwt(pair.privateKey, { [client.modifyAssertion]: (_, claims) => { claims.aud = endpoints?.token_endpoint } })
assert.equal(binding((await client.clientCredentialsGrant(await connect('signer', selfSigned, toAlias))).access_token), thumbprint(selfSigned))

// Dynamic registration of both methods.
const initialAccessToken = (await admin('POST', '/mtls/clients-initial-access', { count: 9 })).token
/** @type {(metadata: object, identity: Identity) => Promise<client.Configuration>} */
const register = (metadata, identity) => client.dynamicClientRegistration(new URL(issuer), {
  grant_types: ['client_credentials'], tls_client_certificate_bound_access_tokens: true, ...metadata
}, client.TlsClientAuth(), { initialAccessToken, [client.customFetch]: fetchAs(identity) })
const jwks = { keys: [{ ...new X509Certificate(selfSigned.cert).publicKey.export({ format: 'jwk' }), use: 'sig', kid: 'own' }] }
const byName = { token_endpoint_auth_method: 'tls_client_auth', tls_client_auth_subject_dn: 'CN=shop,O=Acme' }
for (const [metadata, holder, impostor] of /** @type {const} */ ([
  [byName, own, selfSigned], [{ token_endpoint_auth_method: 'self_signed_tls_client_auth', jwks }, selfSigned, own]
])) {
  const { client_id: id, token_endpoint_auth_method: method, client_secret: secret } = (await register(metadata, holder)).clientMetadata()
  assert.deepEqual([method, secret], [metadata.token_endpoint_auth_method, undefined])
  assert.equal(binding((await client.clientCredentialsGrant(await connect(id, holder))).access_token), thumbprint(holder))
  assert.equal(await outcome(client.clientCredentialsGrant(await connect(id, impostor))), 'invalid_client')
}

// The executors. The first also binds the tokens of a client from before the policy.
const older = await connect('older', own)
const unbound = await client.genericGrantRequest(older, 'password', LOGIN)
const executors = [
  { executor: 'holder-of-key-enforcer', configuration: { 'auto-configure': true } },
  { executor: 'tls-client-auth-ca-subject-dn', configuration: { 'ca-subject-dn': 'CN=root,O=Acme', enforced: true } }
]
const conditions = [{ condition: 'any-client', configuration: {} }]
await admin('PUT', '/mtls/client-policies/profiles', { profiles: [{ name: 'p', executors }] })
await admin('PUT', '/mtls/client-policies/policies', { policies: [{ name: 'q', enabled: true, conditions, profiles: ['p'] }] })
assert.equal(binding(unbound.access_token), undefined)
assert.equal(await outcome(client.refreshTokenGrant(older, unbound.refresh_token ?? '')), 'invalid_grant')
assert.equal(await outcome(client.fetchUserInfo(older, unbound.access_token, client.skipSubjectCheck)), 'not_allowed')
const held = (await client.genericGrantRequest(older, 'password', LOGIN)).access_token
await client.fetchUserInfo(older, held, client.skipSubjectCheck)
assert.equal(await outcome(client.tokenRevocation(await connect('older', renewed), held)), 'not_allowed')
await client.tokenRevocation(older, held)
const { client_id: id } = (await register(byName, own)).clientMetadata()
assert.equal((await admin('GET', `/mtls/clients?clientId=${id}`))[0].attributes['x509.casubjectdn'], 'CN=root,O=Acme')
await assert.rejects(admin('POST', '/mtls/clients', { ...clients[4], clientId: 'new' }), /subject DN must be/)
console.log('"done"')
process.exit()
