// Asks for a new sign-in in a small window when a form needs one, and then submits the form. The server decides whether
// the sign-in is recent enough; this script only avoids a refusal.
{
  // A submission needs some time to arrive.
  const MARGIN_SECONDS = 5;
  const TOKEN = "[name=stateChecker]";
  const dialog = document.getElementById("sign-in-again");
  const channel = new BroadcastChannel(`sign-in ${location.pathname.split("/console/")[0]}`);

  /** @param {number} seconds */
  const endOf = (seconds) => Date.now() + (seconds - MARGIN_SECONDS) * 1000;
  const freshSeconds = Number(document.body.dataset.freshSeconds);
  let freshUntil = endOf(freshSeconds);

  /** @type {((token: string) => void) | undefined} */
  let submitWaitingForm;
  let isResubmitting = false;

  // Every tab hears of a sign-in, but only the one that asked for it may submit its form.
  const thisTab = Math.random().toString(36).slice(2);
  const { base, user } = document.body.dataset;
  const openWindow = () => open(`${base}confirmed?tab=${thisTab}`, "sign-in-again", "width=520,height=720");

  if (document.getElementById("confirmed")) {
    // If the earlier session had ended, the waiting form also needs the CSRF token of the new one.
    const token = document.querySelector(TOKEN)?.getAttribute("value");
    channel.postMessage({ tab: new URLSearchParams(location.search).get("tab"), user, seconds: freshSeconds, token });
    close();
  }

  if (dialog instanceof HTMLDialogElement) {
    /** @param {SubmitEvent} event */
    const holdBack = (event) => {
      const { target: form, submitter } = event;
      if (!(form instanceof HTMLFormElement) || !("needsFreshSignIn" in form.dataset)) return;
      if (isResubmitting || Date.now() < freshUntil) return;

      event.preventDefault();
      event.stopPropagation();
      submitWaitingForm = (token) => {
        form.querySelector(TOKEN)?.setAttribute("value", token);
        form.requestSubmit(submitter);
      };
      dialog.showModal();
      openWindow();
    };
    // While capturing, so that no other script treats the form as submitted.
    document.addEventListener("submit", holdBack, { capture: true });

    dialog.querySelector(".primary")?.addEventListener("click", openWindow);

    channel.addEventListener("message", ({ data: signIn }) => {
      const problem = /** @type {HTMLElement} */ (dialog.querySelector("[role=alert]"));
      problem.textContent = signIn.user === user ? "" : "Another user has signed in, so nothing was saved.";
      if (signIn.user !== user) return;

      // A form that holds the token of an ended session must still ask, to get the new one.
      if (signIn.token === document.querySelector(TOKEN)?.getAttribute("value")) freshUntil = endOf(signIn.seconds);
      if (!dialog.open || signIn.tab !== thisTab) return;

      dialog.close();
      isResubmitting = true;
      submitWaitingForm?.(signIn.token);
      isResubmitting = false;
    });
  }
}
