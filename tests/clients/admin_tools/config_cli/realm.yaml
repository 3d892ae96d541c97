# The realm that keycloak-config-cli creates. `config_cli.rs` derives the second version from it.
realm: $(env:REALM)
enabled: true
displayName: Shop
accessTokenLifespan: 120
clientSessionIdleTimeout: 600
bruteForceProtected: true
passwordPolicy: length(8)
internationalizationEnabled: true
supportedLocales: [en, de]
defaultLocale: en
eventsEnabled: true
eventsExpiration: 3600
adminEventsEnabled: true
smtpServer: { host: localhost, from: shop@example.com }
browserFlow: shop browser
attributes: { team: blue, userProfileEnabled: "true" }
messageBundles:
  de: { loginTitle: Laden }
roles:
  realm:
    - { name: buyer, description: Buys, attributes: { limit: ["10"] } }
    - { name: temporary }
    - name: manager
      composite: true
      composites: { realm: [buyer], client: { shop: [refund] } }
  client:
    shop:
      - { name: refund }
      - { name: audit, composite: true, composites: { realm: [buyer] } }
groups:
  - name: staff
    attributes: { floor: ["7"] }
    clientRoles: { shop: [refund] }
    subGroups:
      - { name: night, realmRoles: [manager] }
  - name: guests
defaultGroups: [/guests]
clientScopes:
  - name: membership
    protocol: openid-connect
    attributes: { include.in.token.scope: "true" }
    protocolMappers:
      - name: groups
        protocol: openid-connect
        protocolMapper: oidc-group-membership-mapper
        config: { claim.name: groups, full.path: "true", access.token.claim: "true" }
scopeMappings:
  - { clientScope: membership, roles: [buyer] }
clientScopeMappings:
  shop:
    - { client: robot, roles: [refund] }
clients:
  - clientId: shop
    name: Shop
    secret: shop keeps this to itself
    redirectUris: [https://shop.example/callback]
    defaultClientScopes: [basic, profile, roles, membership]
    optionalClientScopes: [email]
    attributes: { post.logout.redirect.uris: https://shop.example/ }
    protocolMappers:
      - name: department
        protocol: openid-connect
        protocolMapper: oidc-usermodel-attribute-mapper
        config: { user.attribute: department, claim.name: department, access.token.claim: "true" }
  - clientId: robot
    secret: robot keeps this to itself
    serviceAccountsEnabled: true
    standardFlowEnabled: false
    fullScopeAllowed: false
    authenticationFlowBindingOverrides: { browser: shop browser }
users:
  - username: alice
    enabled: true
    email: alice@example.com
    firstName: Alice
    lastName: Example
    attributes: { department: [sales] }
    credentials: [{ type: password, value: alice likes long walks }]
    realmRoles: [buyer]
    groups: [/staff]
  - username: service-account-robot
    enabled: true
    serviceAccountClientId: robot
    clientRoles: { realm-management: [view-users] }
userProfile:
  attributes:
    - { name: username, permissions: &both { view: [admin, user], edit: [admin, user] } }
    - { name: email, permissions: *both, validations: { email: {} } }
    - { name: firstName, permissions: *both }
    - { name: lastName, permissions: *both }
    - { name: department, permissions: *both, group: work, validations: { length: { max: 20 } } }
  groups:
    - { name: work, displayHeader: Work }
authenticationFlows:
  - alias: shop browser
    description: Password, and an OTP for managers
    providerId: basic-flow
    topLevel: true
    builtIn: false
    authenticationExecutions:
      - { authenticator: auth-cookie, requirement: ALTERNATIVE, priority: 10 }
      - { flowAlias: shop forms, authenticatorFlow: true, requirement: ALTERNATIVE, priority: 20 }
  - alias: shop forms
    providerId: basic-flow
    topLevel: false
    builtIn: false
    authenticationExecutions:
      - { authenticator: auth-username-password-form, requirement: REQUIRED, priority: 10 }
      - { flowAlias: shop otp, authenticatorFlow: true, requirement: CONDITIONAL, priority: 20 }
  - alias: shop otp
    providerId: basic-flow
    topLevel: false
    builtIn: false
    authenticationExecutions:
      - { authenticator: conditional-user-role, authenticatorConfig: managers, requirement: REQUIRED, priority: 10 }
      - { authenticator: auth-otp-form, requirement: REQUIRED, priority: 20 }
  - alias: hub first login
    providerId: basic-flow
    topLevel: true
    builtIn: false
    authenticationExecutions:
      - { authenticator: idp-review-profile, authenticatorConfig: review, requirement: REQUIRED, priority: 10 }
authenticatorConfig:
  - { alias: managers, config: { condUserRole: manager } }
  - { alias: review, config: { update.profile.on.first.login: missing } }
requiredActions:
  - { alias: CONFIGURE_TOTP, name: OTP, providerId: CONFIGURE_TOTP, enabled: true, priority: 10 }
  - alias: UPDATE_PASSWORD
    name: New password
    providerId: UPDATE_PASSWORD
    enabled: true
    priority: 30
    config: { max_auth_age: "60" }
identityProviders:
  - alias: hub
    providerId: oidc
    trustEmail: false
    firstBrokerLoginFlowAlias: hub first login
    config:
      clientId: shop
      clientSecret: hub keeps this to itself
      clientAuthMethod: client_secret_post
      authorizationUrl: https://hub.example/auth
      tokenUrl: https://hub.example/token
identityProviderMappers:
  - name: origin
    identityProviderAlias: hub
    identityProviderMapper: hardcoded-attribute-idp-mapper
    config: { attribute: department, attribute.value: remote, syncMode: INHERIT }
components:
  org.keycloak.keys.KeyProvider:
    - { name: rsa, providerId: rsa-generated, config: { priority: ["100"] } }
    - { name: hmac, providerId: hmac-generated, config: { priority: ["100"], algorithm: [HS512] } }
    - { name: aes, providerId: aes-generated, config: { priority: ["100"] } }
  org.keycloak.services.clientregistration.policy.ClientRegistrationPolicy:
    - { name: Few clients, providerId: max-clients, subType: anonymous, config: { max-clients: ["5"] } }
clientProfiles:
  profiles:
    - name: no implicit
      executors: [{ executor: reject-implicit-grant, configuration: { auto-configure: true } }]
clientPolicies:
  policies:
    - name: all
      enabled: true
      conditions: [{ condition: any-client, configuration: {} }]
      profiles: [no implicit]
