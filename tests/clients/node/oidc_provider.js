// An OpenID provider made with oidc-provider. It reads its clients from one line, and answers with its issuer.
import { generateKeyPairSync } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { createInterface } from 'node:readline'
import Provider from 'oidc-provider'

// Standard output carries only the answer.
console.info = console.warn = () => {}

const [line] = await once(createInterface({ input: process.stdin }), 'line')
const server = createServer().listen(0, '127.0.0.1')
await once(server, 'listening')
const issuer = `http://127.0.0.1:${server.address().port}`

const keys = [generateKeyPairSync('rsa', { modulusLength: 2048 }), generateKeyPairSync('ec', { namedCurve: 'P-256' })]
const provider = new Provider(issuer, {
  clients: JSON.parse(line).clients,
  jwks: { keys: keys.map(pair => pair.privateKey.export({ format: 'jwk' })) },
  claims: { email: ['email', 'email_verified'], profile: ['preferred_username', 'given_name', 'family_name'] },
  features: { devInteractions: { enabled: false }, jwtUserinfo: { enabled: true } },
  pkce: { required: () => true },
  findAccount: (_, id) => ({
    accountId: id,
    claims: () => ({
      sub: id, preferred_username: id, given_name: 'Up', family_name: 'Stream',
      email: `${id}@upstream.example`, email_verified: true
    })
  })
})

/**
 * Signs in the user whom `login_hint` names, with their consent.
 * @param {import('node:http').IncomingMessage} request
 * @param {import('node:http').ServerResponse} response
 * @returns {Promise<void>}
 */
async function interact (request, response) {
  const { params } = await provider.interactionDetails(request, response)
  const grant = new provider.Grant({ accountId: params.login_hint, clientId: params.client_id })
  grant.addOIDCScope(params.scope)
  const result = { login: { accountId: params.login_hint }, consent: { grantId: await grant.save() } }
  await provider.interactionFinished(request, response, result)
}

const serve = provider.callback()
server.on('request', (request, response) => (request.url.startsWith('/interaction/') ? interact : serve)(request, response))
console.log(JSON.stringify({ url: issuer }))
