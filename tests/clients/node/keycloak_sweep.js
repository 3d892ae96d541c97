// Every method of `@keycloak/keycloak-admin-client`, with real arguments; what is made is read back.
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { authorization } from './keycloak_sweep_authorization.js'
import { clients } from './keycloak_sweep_clients.js'

const has = (things, value, key = 'name') =>
  assert.ok(things.some(thing => thing[key] === value), `${value} is not among ${JSON.stringify(things)}`)
const hasNot = (things, value, key = 'name') =>
  assert.ok(!things.some(thing => thing[key] === value), `${value} is still among ${JSON.stringify(things)}`)
const fails = (call, status) =>
  assert.rejects(call, error => status === undefined || error.message.includes(`: ${status} `))

export const sweep = async (admin, told) => {
  await realm(admin, told)
  await roles(admin, told)
  await groups(admin, told)
  await users(admin, told)
  await clients(admin, told, { has, hasNot, fails })
  await scopes(admin, told)
  await flows(admin)
  await providers(admin, told)
  await organizations(admin, told)
  await authorization(admin)
  await workflows(admin)
  await refusals(admin, told)
  const again = `${told.realm}-again`
  await admin.realms.create({ realm: again })
  await admin.realms.del({ realm: again })
  assert.equal(await admin.realms.findOne({ realm: again }), null)
}

const realm = async (admin, { realm, smtp, signIn, staff }) => {
  await admin.realms.update({ realm }, { displayName: 'The shop', smtpServer: smtp })
  assert.equal((await admin.realms.findOne({ realm })).displayName, 'The shop')
  has(await admin.realms.find(), realm, 'realm')
  const rep = { ifResourceExists: 'SKIP', users: [{ username: 'imported' }] }
  assert.equal((await admin.realms.partialImport({ realm, rep })).added, 1)
  assert.equal((await admin.realms.export({ realm, exportClients: true })).realm, realm)
  await admin.realms.addDefaultGroup({ realm, id: staff })
  has(await admin.realms.getDefaultGroups({ realm }), 'staff')
  await admin.realms.removeDefaultGroup({ realm, id: staff })
  assert.deepEqual(await admin.realms.getDefaultGroups({ realm }), [])
  assert.equal((await admin.realms.getGroupByPath({ realm, path: 'staff' })).id, staff)
  await admin.realms.updateConfigEvents({ realm }, { eventsEnabled: true, adminEventsEnabled: true })
  assert.equal((await admin.realms.getConfigEvents({ realm })).eventsEnabled, true)
  const { sid } = await signIn()
  has(await admin.realms.findEvents({ realm, type: 'LOGIN' }), 'LOGIN', 'type')
  await admin.realms.update({ realm }, { displayName: 'Our shop' })
  has(await admin.realms.findAdminEvents({ realm }), 'REALM', 'resourceType')
  await admin.realms.clearEvents({ realm })
  await admin.realms.clearAdminEvents({ realm })
  assert.deepEqual(await admin.realms.findEvents({ realm }), [])
  has(await admin.realms.getClientSessionStats({ realm }), 'shop', 'clientId')
  await admin.realms.removeSession({ realm, sessionId: sid })
  await admin.realms.deleteSession({ realm, session: (await signIn()).sid, isOffline: false })
  await admin.realms.logoutAll({ realm })
  await admin.realms.pushRevocation({ realm })
  assert.ok((await admin.realms.getKeys({ realm })).active.RS256)
  has(await admin.realms.getClientRegistrationPolicyProviders({ realm }), 'max-clients', 'id')
  const { id } = await admin.realms.createClientsInitialAccess({ realm }, { count: 2, expiration: 60 })
  has(await admin.realms.getClientsInitialAccess({ realm }), id, 'id')
  await admin.realms.delClientsInitialAccess({ realm, id })
  hasNot(await admin.realms.getClientsInitialAccess({ realm }), id, 'id')
  const word = { realm, selectedLocale: 'de', key: 'hello' }
  await admin.realms.addLocalization(word, 'Hallo')
  assert.deepEqual(await admin.realms.getRealmSpecificLocales({ realm }), ['de'])
  assert.deepEqual(await admin.realms.getRealmLocalizationTexts({ realm, selectedLocale: 'de' }), { hello: 'Hallo' })
  await admin.realms.deleteRealmLocalizationTexts(word)
  for (const what of ['User', 'Keys', 'Crl', 'Realm']) await admin.cache[`clear${what}Cache`]()
  assert.ok((await admin.serverInfo.find()).systemInfo)
  // Only the console's own client may ask who it is.
  await fails(admin.whoAmI.find({ currentRealm: 'master' }), 401)

  const profile = { name: 'ours', description: 'as we like it', executors: [] }
  await admin.clientPolicies.createProfiles({ profiles: [profile] })
  has((await admin.clientPolicies.listProfiles({ includeGlobalProfiles: true })).profiles, 'ours')
  const policy = { name: 'all', enabled: true, conditions: [], profiles: ['ours'] }
  await admin.clientPolicies.updatePolicy({ policies: [policy] })
  has((await admin.clientPolicies.listPolicies({ includeGlobalPolicies: true })).policies, 'all')

  const key = await admin.components.create({
    name: 'a key more',
    providerId: 'hmac-generated',
    providerType: 'org.keycloak.keys.KeyProvider',
    config: { priority: ['7'], algorithm: ['HS256'] }
  })
  await admin.components.update(key, {
    ...(await admin.components.findOne(key)),
    config: { priority: ['8'], algorithm: ['HS256'] }
  })
  assert.deepEqual((await admin.components.findOne(key)).config.priority, ['8'])
  has(await admin.components.find({ type: 'org.keycloak.keys.KeyProvider' }), 'a key more')
  const type = 'org.keycloak.keys.KeyProvider'
  has(await admin.components.listSubComponents({ ...key, type }), 'hmac-generated', 'id')
  await admin.components.del(key)
  assert.equal(await admin.components.findOne(key), null)
}

const roles = async (admin, { shop, buyer, refund }) => {
  await admin.roles.create({ name: 'clerk' })
  await admin.roles.updateByName({ name: 'clerk' }, { name: 'clerk', description: 'sells' })
  const { id, description } = await admin.roles.findOneByName({ name: 'clerk' })
  assert.equal(description, 'sells')
  await admin.roles.updateById({ id }, { name: 'clerk', description: 'sells well' })
  assert.equal((await admin.roles.findOneById({ id })).description, 'sells well')
  has(await admin.roles.find({ search: 'cler' }), 'clerk')
  has(await admin.roles.findUsersWithRole({ name: 'buyer' }), 'alice', 'username')
  await admin.roles.createComposite({ roleId: id }, [buyer, refund])
  has(await admin.roles.getCompositeRoles({ id }), 'refund')
  has(await admin.roles.getCompositeRolesForRealm({ id }), 'buyer')
  has(await admin.roles.getCompositeRolesForClient({ id, clientId: shop }), 'refund')
  await admin.roles.delCompositeRoles({ id }, [buyer, refund])
  assert.deepEqual(await admin.roles.getCompositeRoles({ id }), [])
  await admin.roles.delById({ id })
  await admin.roles.create({ name: 'gone' })
  await admin.roles.delByName({ name: 'gone' })
  assert.equal(await admin.roles.findOneByName({ name: 'gone' }), null)
}

const groups = async (admin, { shop, staff, buyer, refund }) => {
  const { id } = await admin.groups.createChildGroup({ id: staff }, { name: 'north' })
  await admin.groups.update({ id }, { name: 'north', attributes: { city: ['Oslo'] } })
  assert.deepEqual((await admin.groups.findOne({ id })).attributes, { city: ['Oslo'] })
  const south = await admin.groups.create({ name: 'south' })
  await admin.groups.updateChildGroup({ id: staff }, { ...south, name: 'south' })
  has(await admin.groups.listSubGroups({ parentId: staff }), 'south')
  await admin.groups.updateRoot({ ...south, name: 'south' })
  has(await admin.groups.find({ search: 'sou' }), 'south')
  assert.equal((await admin.groups.count()).count, 3)
  await admin.groups.del(south)
  has(await admin.groups.listMembers({ id: staff }), 'alice', 'username')
  const client = { id, clientUniqueId: shop }
  await admin.groups.addRealmRoleMappings({ id, roles: [buyer] })
  await admin.groups.addClientRoleMappings({ ...client, roles: [refund] })
  assert.ok((await admin.groups.listRoleMappings({ id })).clientMappings.shop)
  has(await admin.groups.listRealmRoleMappings({ id }), 'buyer')
  has(await admin.groups.listCompositeRealmRoleMappings({ id }), 'buyer')
  has(await admin.groups.listClientRoleMappings(client), 'refund')
  has(await admin.groups.listCompositeClientRoleMappings(client), 'refund')
  await admin.groups.delRealmRoleMappings({ id, roles: [buyer] })
  await admin.groups.delClientRoleMappings({ ...client, roles: [refund] })
  has(await admin.groups.listAvailableRealmRoleMappings({ id }), 'buyer')
  has(await admin.groups.listAvailableClientRoleMappings(client), 'refund')
}

const users = async (admin, { shop, alice, staff, buyer, refund, signIn }) => {
  const bob = await admin.users.create({ username: 'bob', email: 'bob@example.com', enabled: true })
  await admin.users.update(bob, { email: 'bob@example.com', firstName: 'Bob', lastName: 'Example' })
  assert.equal((await admin.users.findOne(bob)).firstName, 'Bob')
  has(await admin.users.find({ search: 'bo' }), 'bob', 'username')
  assert.equal(await admin.users.count({ username: 'bob' }), 1)
  const profile = await admin.users.getProfile()
  const permissions = { view: ['admin'], edit: ['admin'] }
  await admin.users.updateProfile({ ...profile, attributes: [...profile.attributes, { name: 'shoe', permissions }] })
  has((await admin.users.getProfileMetadata()).attributes, 'shoe')
  assert.deepEqual(await admin.users.getUnmanagedAttributes(bob), {})
  const { id } = bob
  const client = { id, clientUniqueId: shop }
  await admin.users.addRealmRoleMappings({ id, roles: [buyer] })
  await admin.users.addClientRoleMappings({ ...client, roles: [refund] })
  assert.ok((await admin.users.listRoleMappings(bob)).clientMappings.shop)
  has(await admin.users.listRealmRoleMappings(bob), 'buyer')
  has(await admin.users.listCompositeRealmRoleMappings(bob), 'buyer')
  has(await admin.users.listClientRoleMappings(client), 'refund')
  has(await admin.users.listCompositeClientRoleMappings(client), 'refund')
  await admin.users.delRealmRoleMappings({ id, roles: [buyer] })
  await admin.users.delClientRoleMappings({ ...client, roles: [refund] })
  has(await admin.users.listAvailableRealmRoleMappings(bob), 'buyer')
  has(await admin.users.listAvailableClientRoleMappings(client), 'refund')
  await admin.users.addToGroup({ id, groupId: staff })
  assert.equal((await admin.users.countGroups(bob)).count, 1)
  await admin.users.delFromGroup({ id, groupId: staff })
  assert.deepEqual(await admin.users.listGroups(bob), [])
  await admin.users.executeActionsEmail({ id, actions: ['UPDATE_PASSWORD'], lifespan: 60 })
  await admin.users.sendVerifyEmail(bob)
  // The client knows a path that the server does not.
  await fails(admin.users.removeTotp(bob), 404)
  assert.deepEqual(await admin.users.getUserStorageCredentialTypes(bob), [])
  const otp = {
    type: 'otp',
    userLabel: 'phone',
    secretData: JSON.stringify({ value: 'it is twenty chars..' }),
    credentialData: JSON.stringify({ subType: 'totp', digits: 6, counter: 0, period: 30, algorithm: 'HmacSHA1' })
  }
  const password = { type: 'password', value: 'carol likes walks', temporary: false }
  const carol = await admin.users.create({ username: 'carol', credentials: [password, otp] })
  const [first, second] = await admin.users.getCredentials(carol)
  await admin.users.updateCredentialLabel({ ...carol, credentialId: first.id }, 'the first')
  assert.equal((await admin.users.getCredentials(carol))[0].userLabel, 'the first')
  await admin.users.moveCredentialPositionUp({ ...carol, credentialId: second.id })
  assert.equal((await admin.users.getCredentials(carol))[0].id, second.id)
  await admin.users.moveCredentialPositionDown({
    ...carol,
    credentialId: second.id,
    newPreviousCredentialId: first.id
  })
  assert.equal((await admin.users.getCredentials(carol))[0].userLabel, 'the first')
  await admin.users.deleteCredential({ ...carol, credentialId: second.id })
  assert.equal((await admin.users.getCredentials(carol)).length, 1)
  await admin.users.del(carol)
  assert.equal(await admin.users.findOne(carol), null)
  await signIn('openid offline_access')
  assert.equal((await admin.users.listOfflineSessions({ id: alice, clientId: shop })).length, 1)
  assert.equal((await admin.clients.listOfflineSessions({ id: shop })).length, 1)
  assert.equal((await admin.clients.getOfflineSessionCount({ id: shop })).count, 1)
  has(await admin.users.listConsents({ id: alice }), 'shop', 'clientId')
  await admin.users.revokeConsent({ id: alice, clientId: 'shop' })
  assert.deepEqual(await admin.users.listOfflineSessions({ id: alice, clientId: shop }), [])
  await signIn()
  assert.ok((await admin.users.listSessions({ id: alice })).length > 0)
  assert.ok((await admin.clients.listSessions({ id: shop })).length > 0)
  assert.ok((await admin.clients.getSessionCount({ id: shop })).count > 0)
  await admin.users.logout({ id: alice })
  assert.deepEqual(await admin.users.listSessions({ id: alice }), [])
  assert.ok((await admin.users.impersonation({ id: alice }, {})).redirect)
  assert.equal((await admin.attackDetection.findOne({ id: alice })).disabled, false)
  await admin.attackDetection.del({ id: alice })
  await admin.attackDetection.delAll()
}

const scopes = async (admin, { shop, buyer, refund }) => {
  const scope = admin.clientScopes
  const { id } = await scope.create({ name: 'parcel', protocol: 'openid-connect' })
  await scope.update({ id }, { name: 'parcel', protocol: 'openid-connect', description: 'where it is' })
  assert.equal((await scope.findOne({ id })).description, 'where it is')
  assert.equal((await scope.findOneByName({ name: 'parcel' })).id, id)
  has(await scope.find(), 'parcel')
  await scope.addDefaultClientScope({ id })
  has(await scope.listDefaultClientScopes(), 'parcel')
  await scope.delDefaultClientScope({ id })
  await scope.addDefaultOptionalClientScope({ id })
  has(await scope.listDefaultOptionalClientScopes(), 'parcel')
  await scope.delDefaultOptionalClientScope({ id })
  const mapper = name => ({
    name,
    protocol: 'openid-connect',
    protocolMapper: 'oidc-usermodel-attribute-mapper',
    config: { 'user.attribute': name, 'claim.name': name }
  })
  await scope.addMultipleProtocolMappers({ id }, [mapper('weight'), mapper('size')])
  await scope.addProtocolMapper({ id }, mapper('colour'))
  const found = await scope.findProtocolMapperByName({ id, name: 'weight' })
  await scope.updateProtocolMapper({ id, mapperId: found.id }, { ...found, config: { 'claim.name': 'grams' } })
  assert.equal((await scope.findProtocolMapper({ id, mapperId: found.id })).config['claim.name'], 'grams')
  has(await scope.findProtocolMappersByProtocol({ id, protocol: 'openid-connect' }), 'colour')
  await scope.delProtocolMapper({ id, mapperId: found.id })
  hasNot(await scope.listProtocolMappers({ id }), 'weight')
  await scope.addClientScopeMappings({ id, client: shop }, [refund])
  has(await scope.listClientScopeMappings({ id, client: shop }), 'refund')
  has(await scope.listCompositeClientScopeMappings({ id, client: shop }), 'refund')
  await scope.addRealmScopeMappings({ id }, [buyer])
  has(await scope.listRealmScopeMappings({ id }), 'buyer')
  has(await scope.listCompositeRealmScopeMappings({ id }), 'buyer')
  assert.ok((await scope.listScopeMappings({ id })).clientMappings.shop)
  await scope.delClientScopeMappings({ id, client: shop }, [refund])
  await scope.delRealmScopeMappings({ id }, [buyer])
  has(await scope.listAvailableClientScopeMappings({ id, client: shop }), 'refund')
  has(await scope.listAvailableRealmScopeMappings({ id }), 'buyer')
  await scope.create({ name: 'gone', protocol: 'openid-connect' })
  await scope.delByName({ name: 'gone' })
  await scope.del({ id })
  hasNot(await scope.find(), 'parcel')
}

const flows = async admin => {
  const auth = admin.authenticationManagement
  const ours = await auth.createFlow({ alias: 'ours', providerId: 'basic-flow', topLevel: true, builtIn: false })
  const flowId = ours.id
  await auth.updateFlow({ flowId }, { ...(await auth.getFlow({ flowId })), description: 'as we like it' })
  assert.equal((await auth.getFlow({ flowId })).description, 'as we like it')
  await auth.copyFlow({ flow: 'browser', newName: 'a copy' })
  has(await auth.getFlows(), 'a copy', 'alias')
  const cookie = await auth.addExecutionToFlow({ flow: 'ours', provider: 'auth-cookie' })
  const elsewhere = await auth.addExecutionToFlow({ flow: 'ours', provider: 'identity-provider-redirector' })
  await auth.addFlowToFlow({ flow: 'ours', alias: 'below', type: 'basic-flow', provider: 'registration-page-form' })
  const order = async () => (await auth.getExecutions({ flow: 'ours' })).map(step => step.id)
  const [step] = await auth.getExecutions({ flow: 'ours' })
  await auth.updateExecution({ flow: 'ours' }, { ...step, requirement: 'ALTERNATIVE' })
  assert.equal((await auth.getExecutions({ flow: 'ours' }))[0].requirement, 'ALTERNATIVE')
  await auth.raisePriorityExecution(elsewhere)
  assert.equal((await order())[0], elsewhere.id)
  await auth.lowerPriorityExecution(elsewhere)
  assert.equal((await order())[0], cookie.id)
  const config = await auth.createConfig({ ...elsewhere, alias: 'where', config: { defaultProvider: 'here' } })
  await auth.updateConfig({ ...config, alias: 'where', config: { defaultProvider: 'there' } })
  assert.deepEqual((await auth.getConfig(config)).config, { defaultProvider: 'there' })
  await auth.delConfig(config)
  await auth.delExecution(cookie)
  assert.equal((await order()).length, 2)
  await auth.deleteFlow({ flowId })
  hasNot(await auth.getFlows(), 'ours', 'alias')
  has(await auth.getAuthenticatorProviders(), 'auth-cookie', 'id')
  has(await auth.getClientAuthenticatorProviders(), 'client-secret', 'id')
  has(await auth.getFormActionProviders(), 'registration-user-creation', 'id')
  has(await auth.getFormProviders(), 'registration-page-form', 'id')
  const described = await auth.getConfigDescription({ providerId: 'identity-provider-redirector' })
  has(described.properties, 'defaultProvider')
  const alias = 'CONFIGURE_TOTP'
  const action = await auth.getRequiredActionForAlias({ alias })
  await auth.updateRequiredAction({ alias }, { ...action, name: 'A second factor' })
  has(await auth.getRequiredActions(), 'A second factor')
  await auth.lowerRequiredActionPriority({ alias })
  await auth.raiseRequiredActionPriority({ alias })
  has((await auth.getRequiredActionConfigDescription({ alias: 'UPDATE_PASSWORD' })).properties, 'max_auth_age')
  await auth.updateRequiredActionConfig({ alias: 'UPDATE_PASSWORD' }, { config: { max_auth_age: '60' } })
  const configured = await auth.getRequiredActionConfig({ alias: 'UPDATE_PASSWORD' })
  assert.deepEqual(configured.config, { max_auth_age: '60' })
  await auth.removeRequiredActionConfig({ alias: 'UPDATE_PASSWORD' })
  await auth.deleteRequiredAction({ alias })
  has(await auth.getUnregisteredRequiredActions(), alias, 'providerId')
  await auth.registerRequiredAction({ providerId: alias, name: 'A factor' })
  has(await auth.getRequiredActions(), 'A factor')
}

const providers = async (admin, { alice, certificate }) => {
  const idp = admin.identityProviders
  const alias = 'elsewhere'
  const config = {
    clientId: 'shop',
    clientSecret: 'between us',
    authorizationUrl: 'https://elsewhere.example/auth',
    tokenUrl: 'https://elsewhere.example/token'
  }
  await idp.create({ alias, providerId: 'oidc', enabled: true, config })
  await idp.update({ alias }, { ...(await idp.findOne({ alias })), displayName: 'Elsewhere' })
  const found = await idp.findOne({ alias })
  assert.deepEqual([found.displayName, found.config.clientSecret], ['Elsewhere', '**********'])
  has(await idp.find(), alias, 'alias')
  assert.equal((await idp.findFactory({ providerId: 'oidc' })).id, 'oidc')
  assert.ok((await idp.findMapperTypes({ alias }))['oidc-user-attribute-idp-mapper'])
  const identityProviderMapper = {
    name: 'town',
    identityProviderAlias: alias,
    identityProviderMapper: 'oidc-user-attribute-idp-mapper',
    config: { claim: 'town', 'user.attribute': 'town', syncMode: 'INHERIT' }
  }
  const mapper = await idp.createMapper({ alias, identityProviderMapper })
  const at = { alias, id: mapper.id }
  await idp.updateMapper(at, { ...(await idp.findOneMapper(at)), name: 'city' })
  has(await idp.findMappers({ alias }), 'city')
  await idp.delMapper(at)
  assert.deepEqual(await idp.findMappers({ alias }), [])
  const link = { id: alice, federatedIdentityId: alias }
  await admin.users.addToFederatedIdentity({
    ...link,
    federatedIdentity: { userId: '0815', userName: 'alice.example', identityProvider: alias }
  })
  has(await admin.users.listFederatedIdentities({ id: alice }), '0815', 'userId')
  await admin.users.delFromFederatedIdentity(link)
  assert.deepEqual(await admin.users.listFederatedIdentities({ id: alice }), [])
  assert.equal(await idp.reloadKeys({ alias }), false)
  const form = new FormData()
  form.append('keystoreFormat', 'Certificate PEM')
  form.append('file', new Blob([certificate]))
  await idp.uploadCertificate({}, form)
  await idp.del({ alias })
  assert.equal(await idp.findOne({ alias }), null)
}

const organizations = async (admin, { realm, alice }) => {
  const org = admin.organizations
  await admin.realms.update({ realm }, { organizationsEnabled: true })
  const domains = [{ name: 'acme.example', verified: true }]
  const { id } = await org.create({ name: 'acme', domains, attributes: { city: ['Oslo'] } })
  await org.updateById({ id }, { ...(await org.findOne({ id })), description: 'makes everything' })
  const found = await org.findOne({ id })
  assert.deepEqual([found.description, found.attributes], ['makes everything', { city: ['Oslo'] }])
  has(await org.find({ search: 'acm' }), 'acme')
  const member = { orgId: id, userId: alice }
  await org.addMember(member)
  has(await org.listMembers({ orgId: id }), 'alice', 'username')
  assert.equal((await org.getMember(member)).membershipType, 'UNMANAGED')
  for (const type of ['MANAGED', 'UNMANAGED']) {
    await org.updateMembershipType(member, type)
    assert.equal((await org.getMember(member)).membershipType, type)
  }
  assert.equal(await org.count(), 1)
  has(await org.memberOrganizations({ userId: alice }), 'acme')
  has(await org.listMembers({ orgId: id }), 'alice', 'username')
  await org.delMember(member)
  assert.deepEqual(await org.listMembers({ orgId: id }), [])
  const config = { clientId: 'x', authorizationUrl: 'https://partner.example/a', tokenUrl: 'https://partner.example/t' }
  await admin.identityProviders.create({ alias: 'partner', providerId: 'oidc', config })
  await org.linkIdp({ orgId: id, alias: 'partner' })
  has(await org.listIdentityProviders({ orgId: id }), 'partner', 'alias')
  await org.updateIdentityProviderLink({ orgId: id, alias: 'partner' }, { autoMembership: false })
  const [link] = (await org.listIdentityProviders({ orgId: id }))[0].organizationLinks
  assert.deepEqual(link, { organizationId: id, autoMembership: false, membershipType: 'UNMANAGED' })
  await org.unLinkIdp({ orgId: id, alias: 'partner' })
  assert.deepEqual(await org.listIdentityProviders({ orgId: id }), [])
  await invitations(org, { id, alice })
  const groups = org.groups(id)
  const north = await groups.create({ name: 'north' })
  has(await groups.find(), 'north')
  assert.equal((await groups.findOne(north)).path, '/north')
  hasNot(await admin.groups.find(), 'north')
  await groups.del(north)
  assert.deepEqual(await groups.find(), [])
  await org.delById({ id })
  assert.deepEqual(await org.find(), [])
}

// As the console sends them: fields of a form.
const invitations = async (org, { id, alice }) => {
  const form = fields => {
    const form = new FormData()
    for (const [name, value] of Object.entries(fields)) form.append(name, value)
    return form
  }
  const email = 'zoe@acme.example'
  await org.invite({ orgId: id }, form({ email, firstName: 'Zoe', lastName: 'Zed' }))
  await org.inviteExistingUser({ orgId: id }, form({ id: alice }))
  has(await org.listInvitations({ orgId: id, status: 'PENDING' }), 'alice@example.com', 'email')
  const sent = async () => (await org.listInvitations({ orgId: id, email }))[0]
  const { id: first } = await sent()
  assert.equal((await org.findInvitation({ orgId: id, invitationId: first })).lastName, 'Zed')
  await org.resendInvitation({ orgId: id, invitationId: first })
  const { id: second } = await sent()
  assert.notEqual(second, first)
  has(await org.listInvitations({ orgId: id }), email, 'email')
  await org.deleteInvitation({ orgId: id, invitationId: second })
  hasNot(await org.listInvitations({ orgId: id }), email, 'email')
}

const workflows = async ({ workflows, users }) => {
  const definition = { name: 'trial', on: 'user-created', steps: [{ uses: 'disable-user', after: '30d' }] }
  const { id } = await workflows.create(definition)
  has(await workflows.find(), 'trial')
  const renamed = { ...definition, name: 'probation' }
  await workflows.update({ id }, renamed)
  assert.deepEqual(await workflows.findOne({ id, includeId: false }), renamed)
  const fromYaml = await workflows.createAsYaml({ yaml: 'name: leaver\nsteps:\n  - uses: delete-user\n' })
  has((await workflows.findOne(fromYaml)).steps, 'delete-user', 'uses')

  const { id: userId } = await users.create({ username: 'joiner', enabled: true })
  for (let tries = 0; tries < 300 && (await workflows.scheduled({ userId })).length === 0; tries++) await sleep(100)
  has(await workflows.scheduled({ userId }), 'probation')
  await workflows.delById({ id })
  assert.deepEqual(await workflows.scheduled({ userId }), [])
  hasNot(await workflows.find(), 'probation')
}

// What leads to nothing, or to what a server may not have: asked as well, and what it answers is noted by the caller.
const refusals = async (admin, { realm, shop, alice, staff, refund, methods, called, smtp }) => {
  await admin.clients.update({ id: shop }, { clientId: 'shop', authorizationServicesEnabled: true, serviceAccountsEnabled: true })
  const { id: orgId } = await admin.organizations.create({ name: 'zenith' })
  const known = {
    id: shop, realm, alias: 'none', userId: alice, clientId: shop, orgId, flow: 'browser', type: 'scope',
    providerId: 'oidc', name: 'none', action: 'triggerFullSync'
  }
  const others = ['resourceId', 'policyId', 'scopeId', 'permissionId', 'resourceName', 'invitationId', 'groupId',
    'credentialId', 'credentialScopeName', 'parentId']
  for (const key of others) known[key] = 'none'
  const given = {
    'groups.updatePermission': [{ id: staff }, { enabled: true }],
    'groups.listPermissions': [{ id: staff }],
    'roles.updatePermission': [{ id: refund.id }, { enabled: true }],
    'roles.listPermissions': [{ id: refund.id }],
    'realms.testSMTPConnection': [{ realm }, smtp],
    'realms.testLDAPConnection': [{ realm }, { action: 'testConnection', connectionUrl: 'ldap://127.0.0.1:1' }],
    'realms.ldapServerCapabilities': [{ realm }, { connectionUrl: 'ldap://127.0.0.1:1' }],
    'serverInfo.findEffectiveMessageBundles': [{ realm, themeType: 'login', locale: 'en' }],
    'identityProviders.importFromUrl': [{ providerId: 'oidc', fromUrl: 'http://127.0.0.1:1/' }]
  }
  for (const full of [...methods].filter(method => !called.has(method) && method !== 'realms.del')) {
    const [resource, method] = full.split('.')
    const user = full.startsWith('users.') ? { id: alice } : {}
    await admin[resource][method](...(given[full] ?? [{ ...known, ...user }, {}])).catch(() => {})
  }
}
