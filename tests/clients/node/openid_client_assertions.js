// A Node service with openid-client that presents the assertions of an issuer on loopback: see ../script.rs.
import { once } from 'node:events'
import { createServer } from 'node:http'
import { createInterface } from 'node:readline'
import * as client from 'openid-client'

const GRANT = 'urn:ietf:params:oauth:grant-type:jwt-bearer'
const POD = 'system:serviceaccount:shop:api'
const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]()
const generate = () => crypto.subtle.generateKey({ name: 'ECDSA', namedCurve: 'P-256' }, true, ['sign', 'verify'])
const [own, foreign] = [await generate(), await generate()]
const { kty, crv, x, y } = await crypto.subtle.exportKey('jwk', own.publicKey)
const jwk = { kty, crv, x, y, kid: 'own', alg: 'ES256' }

const server = createServer((request, response) => {
  const keys = [{ ...jwk, use: request.url === '/bundle' ? 'jwt-svid' : 'sig' }]
  const isDiscovery = request.url?.endsWith('/openid-configuration')
  response.setHeader('content-type', 'application/json')
  response.end(JSON.stringify(isDiscovery ? { issuer: `${base}/cluster`, jwks_uri: `${base}/keys` } : { keys }))
}).listen(0, '127.0.0.1')
await once(server, 'listening')
const base = `http://127.0.0.1:${Object(server.address()).port}`

const published = { useJwksUrl: 'true', jwksUrl: `${base}/keys` }
const login = { clientId: 'realm', authorizationUrl: `${base}/auth`, tokenUrl: `${base}/token` }
const identityProviders = [
  ['partner', 'jwt-authorization-grant', { ...published, jwtAuthorizationGrantLimitAccessTokenExp: 'true' }],
  ['unlisted', 'jwt-authorization-grant', published],
  ['off', 'jwt-authorization-grant', published],
  ['ci', 'oidc', { ...published, ...login, supportsClientAssertions: 'true' }],
  ['cluster', 'kubernetes', {}]
].map(([alias, providerId, config]) => (
  { alias, providerId, enabled: alias !== 'off', config: { ...Object(config), issuer: `${base}/${alias}` } }))
const users = [['alice', {}], ['bob', { enabled: false }], ['carol', { requiredActions: ['UPDATE_PASSWORD'] }]]
  .map(([username, more]) => ({
    username, enabled: true, ...Object(more),
    federatedIdentities: [{ identityProvider: 'partner', userId: `${username}-there`, userName: username }]
  }))
const granted = {
  'oauth2.jwt.authorization.grant.enabled': 'true', 'oauth2.jwt.authorization.grant.idp': 'off##partner##ci'
}
const audience = JSON.stringify([{ key: 'partner', value: 'custom' }])
const clients = [
  { clientId: 'shop', secret: 'secret', attributes: granted },
  { clientId: 'plain', secret: 'secret' },
  { clientId: 'asking', secret: 'secret', attributes: granted, consentRequired: true },
  { clientId: 'custom', secret: 'secret', attributes: { ...granted, 'oauth2.jwt.authorization.grant.audience': audience } },
  ...[['job', 'ci', 'build'], ['pod', 'cluster', POD], ['mesh', 'domain', 'spiffe://shop.test/api']]
    .map(([clientId, alias, sub]) => ({
      clientId, clientAuthenticatorType: 'federated-jwt', serviceAccountsEnabled: true,
      attributes: { 'jwt.credential.issuer': alias, 'jwt.credential.sub': sub }
    }))
]
const domain = { trustDomain: 'spiffe://shop.test', bundleEndpoint: `${base}/bundle` }
console.log(JSON.stringify({
  realm: { identityProviders, users, clients }, spiffe: { alias: 'domain', providerId: 'spiffe', config: domain }
}))
const { issuer } = JSON.parse((await lines.next()).value)
const now = Math.floor(Date.now() / 1000) - 1

/**
 * Signs an assertion for the realm.
 * @param {object} claims The claims that differ from those of a valid grant for Alice.
 * @param {CryptoKey} key The signing key.
 * @returns {Promise<string>} The JWT.
 */
async function sign (claims = {}, key = own.privateKey) {
  const usual = { iss: `${base}/partner`, sub: 'alice-there', aud: issuer, iat: now, exp: now + 120, jti: crypto.randomUUID() }
  const signed = [{ alg: 'ES256', kid: 'own' }, { ...usual, ...claims }]
    .map(part => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.')
  const signature = await crypto.subtle.sign({ name: 'ECDSA', hash: 'SHA-256' }, key, Buffer.from(signed))
  return `${signed}.${Buffer.from(signature).toString('base64url')}`
}

const options = { execute: [client.allowInsecureRequests] }

/**
 * Redeems a grant and uses its access token.
 * @param {string} assertion The grant.
 * @param {string} id The client.
 * @returns {Promise<unknown>} The username, whether there is a refresh token and whether the lifespan is limited; or the error.
 */
async function redeem (assertion, id = 'shop') {
  const config = await client.discovery(new URL(issuer), id, 'secret', undefined, options)
  return client.genericGrantRequest(config, GRANT, { assertion, scope: 'openid' }).then(async tokens => {
    const user = await client.fetchUserInfo(config, tokens.access_token, client.skipSubjectCheck)
    return [user.preferred_username, 'refresh_token' in tokens, Number(tokens.expires_in) <= 125]
  }, error => `${error.error}: ${error.error_description}`)
}

/**
 * Gets a service account's token without a secret.
 * @param {string} assertion The client's credential.
 * @param {string} type The end of its `client_assertion_type`.
 * @param {string} [id] The `client_id` parameter.
 * @returns {Promise<unknown>} The client of the token, or the status and the error.
 */
async function authenticate (assertion, type = 'jwt-bearer', id = undefined) {
  const config = await client.discovery(new URL(issuer), 'unused', undefined, (_server, _client, body) => {
    body.set('client_assertion_type', `urn:ietf:params:oauth:client-assertion-type:${type}`)
    body.set('client_assertion', assertion)
    if (id) body.set('client_id', id)
  }, options)
  return client.clientCredentialsGrant(config).then(
    tokens => JSON.parse(Buffer.from(tokens.access_token.split('.')[1], 'base64url').toString()).azp,
    error => `${error.status} ${error.error}`)
}

const [job, pod] = [{ iss: `${base}/ci`, sub: 'build' }, { iss: `${base}/cluster`, sub: POD }]
const [grant, ofJob, ofPod] = [await sign(), await sign(job), await sign(pod)]
console.log(JSON.stringify({
  grant: await redeem(grant),
  replayed: await redeem(grant),
  'foreign key': await redeem(await sign({}, foreign.privateKey)),
  'other audience': await redeem(await sign({ aud: 'custom' })),
  'own audience': await redeem(await sign({ aud: 'custom' }), 'custom'),
  expired: await redeem(await sign({ exp: now - 60 })),
  old: await redeem(await sign({ iat: now - 400 })),
  'no jti': await redeem(await sign({ jti: undefined })),
  'disabled provider': await redeem(await sign({ iss: `${base}/off` })),
  'provider without grants': await redeem(await sign({ iss: `${base}/ci` })),
  'unlisted provider': await redeem(await sign({ iss: `${base}/unlisted` })),
  username: await redeem(await sign({ sub: 'alice' })),
  'disabled user': await redeem(await sign({ sub: 'bob-there' })),
  'required action': await redeem(await sign({ sub: 'carol-there' })),
  'client without the grant': await redeem(await sign(), 'plain'),
  'no consent': await redeem(await sign(), 'asking'),
  job: [await authenticate(ofJob), await authenticate(ofJob)],
  pod: [await authenticate(ofPod), await authenticate(ofPod)],
  'pod with a foreign key': await authenticate(await sign(pod, foreign.privateKey)),
  'pod for another audience': await authenticate(await sign({ ...pod, aud: 'other' })),
  'pod as another client': await authenticate(ofPod, 'jwt-bearer', 'job'),
  'pod of another provider': await authenticate(await sign({ ...job, sub: POD })),
  spiffe: await authenticate(await sign({ iss: undefined, sub: 'spiffe://shop.test/api' }), 'jwt-spiffe'),
  'spiffe type for a pod': await authenticate(ofPod, 'jwt-spiffe')
}))
server.close()
server.closeAllConnections()
