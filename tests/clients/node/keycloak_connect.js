// A resource server behind keycloak-connect's enforcer. The arguments are the server's URL and a realm of ../uma.
import { once } from 'node:events'
import { createServer } from 'node:http'
import Keycloak from 'keycloak-connect'

const [url, realm] = process.argv.slice(2)
const settings = { realm, 'auth-server-url': url }
const keycloak = new Keycloak({}, { ...settings, resource: 'api', secret: 'secret', 'bearer-only': true })
const app = new Keycloak({}, { ...settings, resource: 'app', 'public-client': true })

const guards = {
  '/view': keycloak.enforcer('report:view'),
  '/edit': keycloak.enforcer('report:edit'),
  '/both': keycloak.enforcer(['report:view', 'status']),
  '/rpt': keycloak.enforcer('report:view', { response_mode: 'token' }),
  '/acme': keycloak.enforcer('ledger', { claims: () => ({ company: ['acme'] }) }),
  '/other': keycloak.enforcer('ledger', { claims: () => ({ company: ['other'] }) })
}

// The enforcer needs only `status` of what Express adds to a response.
const server = createServer((request, response) => {
  response.status = code => Object.assign(response, { statusCode: code })
  guards[request.url](request, response, () => response.end())
})
await once(server.listen(0, '127.0.0.1'), 'listening')

/**
 * Signs a user in and requests every path.
 * @param {string} username
 * @returns {Promise<string[]>} the paths that the enforcer allows
 */
async function allowed (username) {
  const grant = await app.grantManager.obtainDirectly(username, 'walks')
  const headers = { authorization: `Bearer ${grant.access_token.token}` }
  const paths = []
  for (const path of Object.keys(guards)) {
    const response = await fetch(`http://127.0.0.1:${server.address().port}${path}`, { headers })
    if (response.ok) paths.push(path)
  }
  return paths
}

const found = JSON.stringify({ alice: await allowed('alice'), bob: await allowed('bob') })
// The library leaves the connections of refused requests open.
process.stdout.write(found, () => process.exit())
