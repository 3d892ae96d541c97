// A Node application with openid-client that registers itself and renews its secret (RFC 7592): see ../script.rs.
import { createInterface } from 'node:readline'
import * as client from 'openid-client'

const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]()
const { issuer, initial } = JSON.parse((await lines.next()).value)
const methods = {
  client_secret_basic: client.ClientSecretBasic,
  client_secret_post: client.ClientSecretPost,
  client_secret_jwt: client.ClientSecretJwt
}

const results = []
for (const [method, authentication] of Object.entries(methods)) {
  const metadata = { grant_types: ['client_credentials'], token_endpoint_auth_method: method }
  const registered = await client.dynamicClientRegistration(new URL(issuer), metadata, undefined, {
    initialAccessToken: initial,
    execute: [client.allowInsecureRequests]
  })
  const renew = own => fetch(own.registration_client_uri, {
    method: 'PUT',
    headers: { authorization: `Bearer ${own.registration_access_token}`, 'content-type': 'application/json' },
    body: JSON.stringify({ ...metadata, client_id: own.client_id, client_secret: own.client_secret })
  }).then(response => response.json())
  const works = own => {
    const config = new client.Configuration(registered.serverMetadata(), own.client_id, own, authentication())
    client.allowInsecureRequests(config)
    return client.clientCredentialsGrant(config).then(() => true, () => false)
  }
  const first = registered.clientMetadata()
  const second = await renew(first)
  const third = await renew(second)
  results.push(await Promise.all([first, second, third].map(works)))
}
console.log(JSON.stringify(results))
