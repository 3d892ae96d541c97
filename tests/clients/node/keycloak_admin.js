// `@keycloak/keycloak-admin-client` against a server, told which one by a line of JSON: see ../keycloak_node.rs.
// First a story from nothing to a token, then every method of every resource that the client has.
import { createInterface } from 'node:readline'
import KeycloakAdminClient from '@keycloak/keycloak-admin-client'
import { sweep } from './keycloak_sweep.js'

const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]()
const told = JSON.parse((await lines.next()).value)
const say = value => console.log(JSON.stringify(value))

const admin = new KeycloakAdminClient({ baseUrl: told.url })
const login = { username: 'admin', password: 'admin', grantType: 'password', clientId: 'admin-cli' }
await admin.auth(login)

// Which methods there are, which were called, and which the server refused, with what.
const methods = new Set()
const called = new Set()
const refused = {}
const watch = (resource, name) => {
  // Some are members, some are of the class.
  const own = Object.getOwnPropertyNames(Object.getPrototypeOf(resource))
  for (const method of new Set([...Object.keys(resource), ...own])) {
    if (/^(constructor|make(Update)?Request|getOrgId|isOrgGroups|v2)$/.test(method)) continue
    const call = resource[method]
    if (typeof call !== 'function' || (name === 'organizations' && method === 'groups')) continue
    const full = `${name}.${method}`
    methods.add(full)
    resource[method] = async (...given) => {
      called.add(full)
      try {
        return await call.apply(resource, given)
      } catch (error) {
        if (!error.response) throw error
        refused[full] = error.response.status
        throw new Error(`${full}: ${error.response.status} ${JSON.stringify(error.responseData)}`)
      }
    }
  }
}
for (const [name, resource] of Object.entries(admin)) {
  // Shared Signals are an experimental feature of Keycloak.
  if (typeof resource?.makeRequest === 'function' && name !== 'ssf') watch(resource, name)
}

// From nothing: a realm, a client, roles, groups, a mapper, somebody who then signs in.
await admin.realms.create({ realm: told.realm, enabled: true, sslRequired: 'none' })
admin.setConfig({ realmName: told.realm })
const shop = (
  await admin.clients.create({ clientId: 'shop', secret: 'kept by the shop', directAccessGrantsEnabled: true })
).id
await admin.roles.create({ name: 'buyer' })
await admin.clients.createRole({ id: shop, name: 'refund' })
const buyer = await admin.roles.findOneByName({ name: 'buyer' })
const refund = await admin.clients.findRole({ id: shop, roleName: 'refund' })
const staff = (await admin.groups.create({ name: 'staff' })).id
await admin.groups.addClientRoleMappings({ id: staff, clientUniqueId: shop, roles: [refund] })
await admin.clients.addProtocolMapper(
  { id: shop },
  {
    name: 'floor',
    protocol: 'openid-connect',
    protocolMapper: 'oidc-hardcoded-claim-mapper',
    config: { 'claim.name': 'floor', 'claim.value': '7', 'jsonType.label': 'int', 'access.token.claim': 'true' }
  }
)
const alice = (
  await admin.users.create({
    username: 'alice',
    email: 'alice@example.com',
    firstName: 'Alice',
    lastName: 'Example',
    enabled: true,
    emailVerified: true
  })
).id
await admin.users.resetPassword({
  id: alice,
  credential: { type: 'password', value: 'alice likes long walks', temporary: false }
})
await admin.users.addRealmRoleMappings({ id: alice, roles: [buyer] })
await admin.users.addToGroup({ id: alice, groupId: staff })

const secrets = { value: 'kept by the shop' }
const signIn = async (scope = 'openid') => {
  const form = new URLSearchParams({
    grant_type: 'password',
    client_id: 'shop',
    client_secret: secrets.value,
    username: 'alice',
    password: 'alice likes long walks',
    scope
  })
  const url = `${told.url}/realms/${told.realm}/protocol/openid-connect/token`
  const answer = await (await fetch(url, { method: 'POST', body: form })).json()
  if (!answer.access_token) throw new Error(JSON.stringify(answer))
  return JSON.parse(Buffer.from(answer.access_token.split('.')[1], 'base64url'))
}
const claims = await signIn()
say({
  name: claims.preferred_username,
  same: claims.sub === alice,
  buyer: claims.realm_access.roles.includes('buyer'),
  refund: claims.resource_access.shop.roles,
  floor: claims.floor,
  groups: (await admin.users.listGroups({ id: alice })).map(group => group.path)
})

await sweep(admin, { ...told, shop, alice, staff, buyer, refund, signIn, secrets, methods, called })
const uncalled = [...methods].filter(method => !called.has(method)).sort()
say({ uncalled, called: called.size, refused: Object.fromEntries(Object.entries(refused).sort()) })
process.exit(0)
