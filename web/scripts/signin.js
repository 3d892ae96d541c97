// Optional help on login and account pages.
{
  // Going back to a form's URL asks to resend it. The step's own URL shows the same page.
  const here = new URL(location)
  if (here.searchParams.has('session_code')) {
    here.searchParams.delete('session_code')
    if (here.pathname.endsWith('/authenticate')) here.searchParams.delete('execution')
    history.replaceState(null, '', here)
  }

  // Tabs that open at once each set the browser cookie, and the last one wins. The others load their step again.
  const hash = document.currentScript.dataset.browser
  const first = document.querySelector('form[action*="session_code="]')
  const check = () => {
    const cookie = /KC_AUTH_SESSION_HASH=([^;]+)/.exec(document.cookie)
    if (!hash || !first || !cookie || cookie[1] === hash || here.searchParams.has('tab_id')) return
    const step = new URL(first.getAttribute('action'), here)
    for (const name of ['session_code', 'execution']) step.searchParams.delete(name)
    location.replace(step)
  }
  setTimeout(check, 1000)
  addEventListener('focusin', check)

  // A shown password is hidden on submit: password managers save only from password fields.
  for (const button of document.querySelectorAll('[data-show]')) {
    const field = document.getElementById(button.getAttribute('aria-controls'))
    const label = button.firstElementChild
    const show = shown => {
      field.type = shown ? 'text' : 'password'
      label.textContent = shown ? button.dataset.hide : button.dataset.show
    }
    button.hidden = false
    button.addEventListener('click', () => show(field.type === 'password'))
    field.form.addEventListener('submit', () => show(false))
  }

  // The Caps Lock hint is in the page from the start, or it would not be read out.
  for (const field of document.querySelectorAll('[data-caps]')) {
    const hint = document.createElement('p')
    const say = text => { hint.textContent = text; hint.className = text ? 'hint' : 'sr' }
    const look = event => {
      if (event.getModifierState) say(event.getModifierState('CapsLock') ? field.dataset.caps : '')
    }
    say('')
    hint.setAttribute('role', 'status')
    field.parentElement.before(hint)
    field.addEventListener('keydown', look)
    field.addEventListener('keyup', look)
    field.addEventListener('blur', () => say(''))
  }

  // A second press within 5 seconds is dropped. The busy button is not disabled, because its name is part of
  // the form. Going back resets it.
  for (const form of document.forms) {
    form.addEventListener('submit', event => {
      const button = event.submitter
      if (form.dataset.sent) { event.preventDefault(); return }
      form.dataset.sent = '1'
      setTimeout(() => { delete form.dataset.sent }, 5000)
      if (!button || !button.dataset.busy) return
      setTimeout(() => {
        button.style.minInlineSize = button.offsetWidth + 'px'
        button.dataset.rest = button.textContent
        button.textContent = button.dataset.busy
        button.setAttribute('aria-busy', 'true')
      })
    })
  }
  addEventListener('pageshow', event => {
    if (!event.persisted) return
    for (const form of document.forms) delete form.dataset.sent
    for (const button of document.querySelectorAll('[aria-busy]')) {
      if (button.dataset.rest) button.textContent = button.dataset.rest
      button.removeAttribute('aria-busy')
    }
  })

  for (const button of document.querySelectorAll('[data-copy]')) {
    if (!navigator.clipboard) continue
    button.hidden = false
    button.addEventListener('click', async () => {
      await navigator.clipboard.writeText(button.dataset.copy)
      button.textContent = button.dataset.done
    })
  }

  // Shows UTC times in the browser's zone.
  for (const time of document.querySelectorAll('.meta time')) {
    time.textContent = new Date(time.getAttribute('datetime')).toLocaleString(document.documentElement.lang, {
      year: 'numeric', month: 'short', day: 'numeric', hour: 'numeric', minute: 'numeric', timeZoneName: 'short',
    })
    time.removeAttribute('dir')
  }
}
