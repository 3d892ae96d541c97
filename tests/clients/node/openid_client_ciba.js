// A point of sale with openid-client, and the authentication channel of its users: see ../script.rs.
import { once } from 'node:events'
import { createServer } from 'node:http'
import { createInterface } from 'node:readline'
import { json } from 'node:stream/consumers'
import * as client from 'openid-client'

const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]()
const hear = async () => JSON.parse((await lines.next()).value)
const say = value => console.log(JSON.stringify(value))

/** The latest request to each path: its bearer token and its JSON. */
const received = {}
const listener = createServer(async (request, response) => {
  received[request.url] = { authorization: request.headers.authorization, body: await json(request) }
  response.writeHead(request.url === '/channel' ? 201 : 204).end()
}).listen(Number(process.env.CHANNEL_PORT ?? 0), '127.0.0.1')
await once(listener, 'listening')
const base = `http://127.0.0.1:${listener.address().port}`

const generate = () => crypto.subtle.generateKey({ name: 'ECDSA', namedCurve: 'P-256' }, true, ['sign', 'verify'])
const { publicKey, privateKey: key } = await generate()
const jwk = { ...await crypto.subtle.exportKey('jwk', publicKey), kid: 'own', use: 'sig', alg: 'ES256' }

const byScope = { condition: 'client-scopes', configuration: { scopes: ['phone'], type: 'Optional' } }
const bound = { executor: 'dpop-bind-enforcer', configuration: { 'auto-configure': true } }
const byAddress = { condition: 'client-scopes', configuration: { scopes: ['address'], type: 'Optional' } }
say({
  channel: `${base}/channel`,
  // Requests for the scope phone must follow FAPI-CIBA, and those for address need DPoP.
  realm: {
    attributes: { cibaInterval: '1' },
    clientProfiles: { profiles: [{ name: 'bound', executors: [bound] }] },
    clientPolicies: {
      policies: [
        { name: 'fapi', enabled: true, conditions: [byScope], profiles: ['fapi-ciba'] },
        { name: 'bound', enabled: true, conditions: [byAddress], profiles: ['bound'] }
      ]
    }
  }
})
const { issuer, initial } = await hear()

/**
 * Registers a client that authenticates with its key.
 * @param {object} more further metadata
 */
const register = more => client.dynamicClientRegistration(new URL(issuer), {
  grant_types: ['urn:openid:params:grant-type:ciba', 'refresh_token'],
  response_types: [],
  token_endpoint_auth_method: 'private_key_jwt',
  jwks: { keys: [jwk] },
  backchannel_token_delivery_mode: 'poll',
  backchannel_authentication_request_signing_alg: 'ES256',
  ...more
}, client.PrivateKeyJwt({ key, kid: 'own' }), { initialAccessToken: initial, execute: [client.allowInsecureRequests] })

/**
 * Starts a request, reports a decision as the channel, and polls. Returns the username or the error.
 * @param {client.Configuration} config
 * @param {Record<string, string>} parameters
 * @param {{ status?: string, DPoP?: client.DPoPHandle }} [options]
 */
async function signIn (config, parameters, { status = 'SUCCEED', DPoP } = {}) {
  try {
    const begun = await client.initiateBackchannelAuthentication(config, parameters)
    await fetch(`${config.serverMetadata().backchannel_authentication_endpoint}/callback`, {
      method: 'POST',
      headers: { authorization: received['/channel'].authorization, 'content-type': 'application/json' },
      body: JSON.stringify({ status })
    })
    const tokens = await client.pollBackchannelAuthenticationGrant(config, begun, undefined, { DPoP })
    const info = await client.fetchUserInfo(config, tokens.access_token, tokens.claims().sub, { DPoP })
    return `${info.preferred_username} ${tokens.token_type}`
  } catch (error) {
    return `${error.error ?? error}: ${error.error_description}`
  }
}

const config = await register({})
const alice = { scope: 'openid', login_hint: 'alice' }
const now = Math.floor(Date.now() / 1000)

/**
 * Signs a request for the scope phone.
 * @param {object} changes the claims to replace; `undefined` removes one
 * @param {CryptoKey} [signer]
 */
async function signed (changes, signer = key) {
  const claims = {
    ...alice,
    scope: 'openid phone',
    binding_message: 'W4SCT',
    iss: config.clientMetadata().client_id,
    aud: issuer,
    exp: now + 300,
    nbf: now - 5,
    iat: now,
    jti: client.randomState(),
    ...changes
  }
  const parts = [{ alg: 'ES256', kid: 'own' }, claims].map(part => Buffer.from(JSON.stringify(part)))
  const input = parts.map(part => part.toString('base64url')).join('.')
  const signature = await crypto.subtle.sign({ name: 'ECDSA', hash: 'SHA-256' }, signer, Buffer.from(input))
  return { request: `${input}.${Buffer.from(signature).toString('base64url')}` }
}

const DPoP = client.getDPoPHandle(config, await client.randomDPoPKeyPair())
const found = {
  poll: await signIn(config, alice),
  denied: await signIn(config, alice, { status: 'UNAUTHORIZED' }),
  bound: await signIn(config, { ...alice, scope: 'openid address' }, { DPoP }),
  unbound: await signIn(config, { ...alice, scope: 'openid address' }),
  signed: await signIn(config, await signed({})),
  unsigned: await signIn(config, { ...alice, scope: 'openid phone', binding_message: 'W4SCT' }),
  'foreign key': await signIn(config, await signed({}, (await generate()).privateKey))
}
const faults = {
  expired: { exp: now - 60 },
  early: { nbf: now + 200 },
  long: { exp: now + 4200 },
  'other aud': { aud: 'https://other.example' },
  'other iss': { iss: 'other' },
  'no binding_message': { binding_message: undefined }
}
for (const [name, changes] of Object.entries(faults)) {
  found[name] = await signIn(config, await signed(changes))
}
found.missing = []
for (const claim of ['exp', 'nbf', 'aud', 'iss', 'iat', 'jti']) {
  const outcome = await signIn(config, await signed({ [claim]: undefined }))
  found.missing.push(outcome.replace(/^invalid_request: Missing parameter in .*: /, ''))
}

const pinged = await register({
  backchannel_token_delivery_mode: 'ping',
  backchannel_client_notification_endpoint: `${base}/ping`
})
found.ping = [await signIn(pinged, { ...alice, client_notification_token: 'n0tify' }), received['/ping']?.authorization]
say(found)
listener.close()
