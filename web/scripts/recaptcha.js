// reCAPTCHA v3 takes over the button, and calls this global function once it has added its token to the form.
Object.assign(globalThis, {
  /** @returns {void} */
  onSubmitRecaptcha() {
    document.forms[0]?.requestSubmit()
  },
})
