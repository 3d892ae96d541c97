// Runs the WebAuthn ceremony of a page, and posts the result in Keycloak's form.
{
  /**
   * @typedef {object} Options The page's parameters under Keycloak's names. A sign-in has the first seven.
   * @property {string} challenge
   * @property {string} rpId
   * @property {number} createTimeout
   * @property {boolean} isUserIdentified
   * @property {string} userVerification
   * @property {string} mediation
   * @property {string} [unknownCredentialId]
   * @property {string} userid
   * @property {string} username
   * @property {string} rpEntityName
   * @property {number[]} signatureAlgorithms
   * @property {string} attestationConveyancePreference
   * @property {string} authenticatorAttachment
   * @property {string} requireResidentKey
   * @property {string} residentKey
   * @property {string} userVerificationRequirement
   * @property {string} excludeCredentialIds
   * @property {string[]} labels
   */

  /** @type {(id: string) => HTMLInputElement} */
  const field = id => /** @type {HTMLInputElement} */ (document.getElementById(id))
  /** @type {Options} */
  const options = JSON.parse(field('webauthn-options').textContent ?? '')
  // The error page has no such form: it only signals.
  const form = /** @type {HTMLFormElement} */ (document.querySelector('#webauth, #register'))
  const status = field('webauthn-status')
  const login = document.getElementById('kc-form-login')
  const { rpId } = options
  let pending = new AbortController()

  /** @type {(text: string) => Uint8Array<ArrayBuffer>} */
  const decode = text => Uint8Array.from(atob(text.replace(/-/g, '+').replace(/_/g, '/')), c => c.charCodeAt(0))
  /** @type {(bytes: ArrayBuffer | null) => string} */
  const encode = bytes => btoa(String.fromCharCode(...new Uint8Array(bytes ?? new ArrayBuffer(0))))
    .replace(/\+/g, '-').replace(/\//g, '_').replace(/=/g, '')
  /** @type {<T extends string>(value: string) => T | undefined} */
  const specified = value => value === 'not specified' ? undefined : /** @type {never} */ (value)
  /** @type {(id: string) => PublicKeyCredentialDescriptor} */
  const descriptor = id => ({ type: 'public-key', id: decode(id) })
  const common = { challenge: decode(options.challenge), timeout: options.createTimeout * 1000 || undefined }

  /** @type {(text?: string) => void} */
  const say = (text = '') => {
    status.textContent = text
    status.className = text ? 'wrong' : 'sr'
  }

  /** @type {(parent: Element, name: string) => void} */
  const addFlag = (parent, name) =>
    parent.append(Object.assign(document.createElement('input'), { type: 'hidden', name, value: 'on' }))

  /** @type {(values: Record<string, string>) => void} */
  const send = values => {
    for (const [id, value] of Object.entries(values)) field(id).value = value
    if (field('rememberMe')?.checked) addFlag(form, 'rememberMe')
    form.submit()
  }

  // A browser runs one request at a time.
  const restart = () => {
    pending.abort()
    pending = new AbortController()
    return pending.signal
  }

  /** @type {(mediation?: CredentialMediationRequirement) => Promise<void>} */
  const authenticate = async mediation => {
    const allowed = [...document.getElementsByName('authn_use_chk')]
    const publicKey = /** @type {PublicKeyCredentialRequestOptions} */ ({
      ...common,
      rpId,
      allowCredentials: allowed.map(input => descriptor(input.getAttribute('value') ?? '')),
      userVerification: specified(options.userVerification),
    })
    const credential = /** @type {PublicKeyCredential} */ (
      await navigator.credentials.get({ publicKey, mediation, signal: restart() }))
    const response = /** @type {AuthenticatorAssertionResponse} */ (credential.response)
    send({
      credentialId: credential.id,
      clientDataJSON: encode(response.clientDataJSON),
      authenticatorData: encode(response.authenticatorData),
      signature: encode(response.signature),
      userHandle: encode(response.userHandle),
    })
  }

  const register = async () => {
    // Checked first: a passkey that the server refuses would stay on the authenticator.
    const label = field('authenticatorLabel')
    if (options.labels.includes(label.value.trim().toLowerCase())) return say(status.dataset.duplicate)
    const legacy = { Yes: 'required', No: 'discouraged' }[options.requireResidentKey]
    const residentKey = specified(options.residentKey) ?? legacy
    const publicKey = /** @type {PublicKeyCredentialCreationOptions} */ ({
      ...common,
      rp: { id: rpId, name: options.rpEntityName },
      user: { id: decode(options.userid), name: options.username, displayName: options.username },
      pubKeyCredParams: options.signatureAlgorithms.map(alg => ({ type: 'public-key', alg })),
      excludeCredentials: options.excludeCredentialIds.split(',').filter(Boolean).map(descriptor),
      attestation: specified(options.attestationConveyancePreference),
      authenticatorSelection: {
        authenticatorAttachment: specified(options.authenticatorAttachment),
        residentKey,
        requireResidentKey: residentKey === 'required',
        userVerification: specified(options.userVerificationRequirement),
      },
    })
    const credential = /** @type {PublicKeyCredential} */ (
      await navigator.credentials.create({ publicKey, signal: restart() }))
    const response = /** @type {AuthenticatorAttestationResponse} */ (credential.response)
    send({
      publicKeyCredentialId: credential.id,
      clientDataJSON: encode(response.clientDataJSON),
      attestationObject: encode(response.attestationObject),
      transports: response.getTransports?.().join() ?? '',
      authenticatorAttachment: credential.authenticatorAttachment ?? '',
    })
  }

  // Autofill reports no errors: the user did not ask for a passkey.
  const autofill = async () => {
    if (!login || options.isUserIdentified || options.mediation === 'none') return
    const before = pending
    const isAvailable = await PublicKeyCredential.isConditionalMediationAvailable?.()
    if (isAvailable && before === pending) await authenticate('conditional').catch(() => {})
  }

  const ask = async () => {
    say()
    try {
      await (form.id === 'register' ? register() : authenticate())
    } catch (error) {
      const { name } = /** @type {Error} */ (error)
      if (name === 'AbortError') return
      if (name !== 'NotAllowedError') return send({ error: String(error) })
      say(status.dataset.cancelled)
      await autofill()
    }
  }

  const api = window.PublicKeyCredential
  const credentialId = options.unknownCredentialId
  if (credentialId) api?.signalUnknownCredential?.({ rpId, credentialId }).catch(() => {})

  if (form && api) {
    const button = /** @type {HTMLButtonElement} */ (form.querySelector('button'))
    form.hidden = button.hidden = false
    button.addEventListener('click', event => {
      event.preventDefault()
      ask()
    })
    addEventListener('submit', restart)
    addEventListener('pageshow', event => event.persisted && autofill())
    // The server offers to create a passkey only to a browser that can.
    if (login) addFlag(login, 'webauthnAvailable')

    // With a modal mediation, the dialog opens by itself once in a login.
    const isModal = !options.isUserIdentified && ['optional', 'required'].includes(options.mediation)
    const tab = new URL(form.action).searchParams.get('tab_id')
    if (login && isModal && sessionStorage.passkeyTab !== tab) {
      sessionStorage.passkeyTab = tab
      ask()
    } else autofill()
  } else if (form) say(status.dataset.unsupported)
}
