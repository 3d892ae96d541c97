// An application with openid-client that sends `claims` (OpenID Connect Core 5.5) and `resource` (RFC 8707).
// It is told what to do line by line: see ../script.rs.
import { createInterface } from 'node:readline'
import * as client from 'openid-client'

const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]()

/** @returns {Promise<any>} The next line of the test. */
const hear = async () => JSON.parse((await lines.next()).value)

/**
 * Writes a line for the test.
 * @param {object} value
 */
const say = value => console.log(JSON.stringify(value))

/**
 * @param {Promise<unknown>} request
 * @returns {Promise<string>} The request's OAuth error code.
 */
const refusal = request => request.then(() => 'no error', error => error.error ?? String(error))

/**
 * @param {{access_token: string}} tokens
 * @returns {string | string[]} The access token's audience.
 */
const audience = tokens => JSON.parse(Buffer.from(tokens.access_token.split('.')[1], 'base64url').toString()).aud

const { issuer, id, secret, redirect, resource } = await hear()
const config = await client.discovery(new URL(issuer), id, secret, undefined, {
  execute: [client.allowInsecureRequests]
})
const claims = JSON.stringify({
  id_token: { email: { essential: true }, intent: { essential: true, value: 'pay-7' }, preferred_username: null },
  userinfo: { preferred_username: { essential: true } }
})

for (const build of [client.buildAuthorizationUrl, client.buildAuthorizationUrlWithPAR]) {
  const checks = { pkceCodeVerifier: client.randomPKCECodeVerifier(), idTokenExpected: true }
  const url = await build(config, {
    redirect_uri: redirect,
    scope: 'openid',
    code_challenge: await client.calculatePKCECodeChallenge(checks.pkceCodeVerifier),
    code_challenge_method: 'S256',
    claims,
    resource
  })
  say({ url: url.href })
  const tokens = await client.authorizationCodeGrant(config, new URL((await hear()).callback), checks, { resource })
  const fresh = await client.refreshTokenGrant(config, tokens.refresh_token)
  const info = await client.fetchUserInfo(config, fresh.access_token, tokens.claims().sub)
  const other = { resource: 'https://other.example/mcp' }
  say({
    supported: config.serverMetadata().claims_parameter_supported,
    identified: [tokens, fresh].map(one => [one.claims().email, one.claims().intent, one.claims().preferred_username]),
    info: [info.email, info.preferred_username],
    audiences: [tokens, fresh, await client.clientCredentialsGrant(config, { resource })].map(audience),
    refused: [
      await refusal(client.refreshTokenGrant(config, fresh.refresh_token, other)),
      await refusal(client.clientCredentialsGrant(config, other))
    ]
  })
}
