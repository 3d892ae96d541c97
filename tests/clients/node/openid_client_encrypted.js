// A Node application with openid-client that wants every response encrypted: see ../script.rs.
import { createInterface } from 'node:readline'
import { CompactEncrypt, importJWK } from 'jose'
import * as client from 'openid-client'

const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]()
/** Reads a line of JSON. */
const hear = async () => JSON.parse((await lines.next()).value)
/** @param {object} value The line of JSON to write. */
const say = value => console.log(JSON.stringify(value))

const { issuer, id, secret, redirect } = await hear()
const signing = await crypto.subtle.generateKey({ name: 'ECDSA', namedCurve: 'P-256' }, true, ['sign', 'verify'])
const agreement = await crypto.subtle.generateKey({ name: 'ECDH', namedCurve: 'P-256' }, true, ['deriveBits'])
say({
  keys: [
    { ...await crypto.subtle.exportKey('jwk', signing.publicKey), kid: 'sig', use: 'sig', alg: 'ES256' },
    { ...await crypto.subtle.exportKey('jwk', agreement.publicKey), kid: 'enc', use: 'enc', alg: 'ECDH-ES' }
  ]
})
await hear()

const found = {}
for (const [name, mode] of Object.entries({ jarm: client.useJwtResponseMode, hybrid: client.useCodeIdTokenResponseType })) {
  const config = await client.discovery(new URL(issuer), id, secret, undefined, {
    execute: [client.allowInsecureRequests, mode]
  })
  client.enableDecryptingResponses(config, ['A256GCM'], { key: agreement.privateKey, alg: 'ECDH-ES', kid: 'enc' })
  const checks = { expectedState: client.randomState(), expectedNonce: client.randomNonce(), idTokenExpected: true }
  const parameters = { redirect_uri: redirect, scope: 'openid', state: checks.expectedState, nonce: checks.expectedNonce }
  const url = await client.buildAuthorizationUrlWithJAR(config, parameters, { key: signing.privateKey, kid: 'sig' })

  // The library signs request objects but does not encrypt them; `jose`, on which it is built, does.
  const { keys } = await (await fetch(config.serverMetadata().jwks_uri)).json()
  const realmKey = keys.find(key => key.alg === 'RSA-OAEP')
  const encrypted = await new CompactEncrypt(new TextEncoder().encode(url.searchParams.get('request')))
    .setProtectedHeader({ alg: 'RSA-OAEP', enc: 'A128CBC-HS256', cty: 'JWT', kid: realmKey.kid })
    .encrypt(await importJWK(realmKey))
  url.searchParams.set('request', encrypted)
  say({ url: url.href })

  const callback = new URL((await hear()).callback)
  const front = callback.searchParams.get('response') ?? new URLSearchParams(callback.hash.slice(1)).get('id_token')
  const tokens = await client.authorizationCodeGrant(config, callback, checks)
  const fresh = await client.refreshTokenGrant(config, tokens.refresh_token)
  const info = await client.fetchUserInfo(config, fresh.access_token, tokens.claims().sub)
  found[name] = [info.preferred_username, ...[front, tokens.id_token, fresh.id_token].map(token => token.split('.').length)]
}
say(found)
