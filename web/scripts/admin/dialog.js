// Shows the confirmation behind a link in a dialog. Any other page is opened as usual.
{
  /** @param {HTMLAnchorElement} link */
  const open = async (link) => {
    const response = await fetch(link.href, { headers: { "HX-Request": "true" }, redirect: "error" });
    const page = new DOMParser().parseFromString(await response.text(), "text/html");
    const form = page.querySelector("#form");
    if (!response.ok || !form || form.querySelector(".setting") || page.querySelector(".blocks > :not(#form)")) {
      throw new Error("not a plain confirmation");
    }
    for (const element of [form, ...form.querySelectorAll("[id]")]) element.removeAttribute("id");
    const question = page.querySelector(".lede")?.textContent ?? "";
    form.prepend(Object.assign(document.createElement("h2"), { textContent: question }));
    form.classList.add("ask");
    const dialog = Object.assign(document.createElement("dialog"), { ariaLabel: question });
    dialog.append(form);
    dialog.addEventListener("close", () => dialog.remove());
    document.body.append(dialog);
    dialog.showModal();
    const cancel = dialog.querySelector(".buttons a");
    if (!(cancel instanceof HTMLElement)) return;
    cancel.focus();
    cancel.addEventListener("click", (event) => {
      event.preventDefault();
      dialog.close();
    });
  };

  document.addEventListener("click", (event) => {
    const link = event.target instanceof Element && event.target.closest("a[data-dialog]");
    if (!(link instanceof HTMLAnchorElement) || event.ctrlKey || event.metaKey || event.shiftKey) return;
    event.preventDefault();
    open(link).catch(() => location.assign(link.href));
  });
}
