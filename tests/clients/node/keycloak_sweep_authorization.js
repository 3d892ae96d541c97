// The methods of the client's `clients` for a resource server; what is written is read back.
import assert from 'node:assert/strict'

/**
 * Checks the names of a list's entities.
 * @param {{name: string}[]} entities
 * @param {string[]} expected
 */
const named = (entities, ...expected) => assert.deepEqual(entities.map(entity => entity.name).sort(), expected)

/**
 * Fills the resource server of a new client, evaluates it and empties it.
 * @param {any} admin The admin client.
 */
export const authorization = async admin => {
  const clients = admin.clients
  const api = { clientId: 'api', serviceAccountsEnabled: true, authorizationServicesEnabled: true }
  const { id } = await clients.create(api)
  await clients.updateResourceServer({ id }, { decisionStrategy: 'AFFIRMATIVE' })
  assert.equal((await clients.getResourceServer({ id })).decisionStrategy, 'AFFIRMATIVE')

  const { id: scopeId } = await clients.createAuthorizationScope({ id }, { name: 'tip' })
  await clients.updateAuthorizationScope({ id, scopeId }, { name: 'pay' })
  assert.equal((await clients.getAuthorizationScope({ id, scopeId })).name, 'pay')
  const { _id: resourceId } = await clients.createResource({ id }, { name: 'till' })
  await clients.updateResource({ id, resourceId }, { name: 'till', uris: ['/till'], scopes: [{ name: 'pay' }] })
  assert.deepEqual((await clients.getResource({ id, resourceId })).uris, ['/till'])
  named(await clients.listScopesByResource({ id, resourceName: resourceId }), 'pay')
  named(await clients.listAllResourcesByScope({ id, scopeId }), 'till')

  assert.equal((await clients.listPolicyProviders({ id })).length, 10)
  const { id: policyId } = await clients.createPolicy({ id, type: 'user' }, { name: 'users', users: [] })
  await clients.updatePolicy({ id, type: 'user', policyId }, { name: 'alice', users: ['alice'] })
  assert.equal((await clients.findOnePolicyWithType({ id, type: 'user', policyId })).users.length, 1)
  const policy = { name: 'alice', type: 'user', description: 'only her', users: ['alice'] }
  await clients.createOrUpdatePolicy({ id, policyName: 'alice', policy })
  assert.equal((await clients.findOnePolicy({ id, policyId })).description, 'only her')
  assert.equal((await clients.findPolicyByName({ id, name: 'alice' })).id, policyId)

  const permission = { name: 'pay', resources: ['till'], scopes: ['pay'], policies: ['alice'] }
  const { id: permissionId } = await clients.createPermission({ id, type: 'scope' }, permission)
  await clients.updatePermission({ id, type: 'scope', permissionId }, { name: 'may pay' })
  assert.equal((await clients.findOnePermission({ id, type: 'scope', permissionId })).name, 'may pay')
  named(await clients.getAssociatedScopes({ id, permissionId }), 'pay')
  named(await clients.getAssociatedResources({ id, permissionId }), 'till')
  named(await clients.getAssociatedPolicies({ id, permissionId }), 'alice')
  named(await clients.listDependentPolicies({ id, policyId }), 'may pay')
  named(await clients.listPermissionsByResource({ id, resourceId }), 'may pay')
  named(await clients.listAllPermissionsByScope({ id, scopeId }), 'may pay')
  named(await clients.listPermissionScope({ id }), 'may pay')
  const { results } = await clients.evaluateResource({ id }, { userId: 'alice', resources: [{ name: 'till' }] })
  assert.equal(results[0].status, 'PERMIT')

  const exported = await clients.exportResource({ id })
  await clients.delPermission({ id, type: 'scope', permissionId })
  named(await clients.findPermissions({ id }))
  await clients.delPolicy({ id, policyId })
  named(await clients.listPolicies({ id }))
  await clients.delResource({ id, resourceId })
  named(await clients.listResources({ id }))
  await clients.delAuthorizationScope({ id, scopeId })
  named(await clients.listAllScopes({ id }))
  await clients.importResource({ id }, exported)
  named(await clients.listPolicies({ id }), 'alice', 'may pay')
}
