// Turns the page's JSON into the `kcContext` of a Keycloakify theme, which also has functions.
{
  const kcContext = JSON.parse(document.getElementById('kc-context')?.textContent ?? '')

  /** @type {Map<string, string>} */
  const errors = new Map(Object.entries(kcContext.messagesPerField ?? {}))
  // The login page marks both fields, whichever was wrong.
  const refusal = errors.get('username') ?? errors.get('password')
  if (kcContext.pageId === 'login.ftl' && refusal) errors.set('username', refusal).set('password', refusal)

  kcContext.messagesPerField = {
    /** @param {string} field */
    get: field => errors.get(field) ?? '',
    /** @param {string} field */
    exists: field => errors.has(field),
    /** @param {string[]} fields */
    existsError: (...fields) => fields.some(field => errors.has(field)),
    /** @param {string[]} fields */
    getFirstError: (...fields) => fields.map(field => errors.get(field)).find(Boolean),
    /** @type {(field: string, text: string) => string | undefined} */
    printIfExists: (field, text) => errors.has(field) ? text : undefined,
  }

  const policy = kcContext.totp?.policy
  if (policy) policy.getAlgorithmKey = () => policy.algorithmKey

  Object.assign(window, { kcContext })
}
