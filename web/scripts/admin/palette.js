// The search box: shows the results of the page "find" while the user types.
{
  const link = document.getElementById("find");
  const dialog = document.getElementById("palette");
  const input = dialog?.querySelector("input");
  const list = document.getElementById("found");

  if (link instanceof HTMLAnchorElement && dialog instanceof HTMLDialogElement && input && list) {
    let request = new AbortController();
    let timer = 0;
    /** The text whose results are shown. @type {string | undefined} */
    let shown;
    const url = () => `${link.href}?q=${encodeURIComponent(input.value)}`;
    const options = () => [...list.querySelectorAll("li")];
    const selected = () => options().findIndex((option) => option.ariaSelected === "true");

    /** @param {number} index */
    const select = (index) => {
      options().forEach((option, at) => (option.ariaSelected = String(at === index)));
      const option = options()[index];
      if (option) input.setAttribute("aria-activedescendant", option.id);
      else input.removeAttribute("aria-activedescendant");
      option?.scrollIntoView({ block: "nearest" });
    };

    /** @param {Element} result @param {number} index */
    const toOption = (result, index) => {
      const target = result.querySelector("a");
      const option = Object.assign(document.createElement("li"), { id: `found-${index}` });
      option.setAttribute("role", "option");
      option.dataset.href = target?.getAttribute("href") ?? "";
      option.append(...(target?.childNodes ?? []), ...result.querySelectorAll(".kind"));
      return option;
    };

    const search = async () => {
      request.abort();
      request = new AbortController();
      const text = input.value;
      const response = await fetch(url(), { headers: { "HX-Request": "true" }, signal: request.signal });
      const page = new DOMParser().parseFromString(await response.text(), "text/html");
      list.replaceChildren(...[...page.querySelectorAll("#results > li")].map(toOption));
      list.hidden = options().length === 0;
      input.ariaExpanded = String(!list.hidden);
      const summary = dialog.querySelector("[role=status]");
      if (summary) summary.textContent = page.querySelector(".lede")?.textContent ?? "";
      shown = text;
      select(0);
    };

    // If a search fails, Enter opens the page "find", which says why.
    const searchSoon = () => {
      clearTimeout(timer);
      timer = window.setTimeout(() => search().catch(() => undefined), 120);
    };

    link.addEventListener("click", (event) => {
      event.preventDefault();
      if (!dialog.open) dialog.showModal();
      input.select();
      searchSoon();
    });
    input.addEventListener("input", searchSoon);
    input.addEventListener("keydown", async (event) => {
      const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
      if (step) {
        event.preventDefault();
        select((selected() + step + options().length) % options().length);
      } else if (event.key === "Enter" && !event.isComposing) {
        clearTimeout(timer);
        if (shown !== input.value) await search().catch(() => undefined);
        location.assign((shown === input.value && options()[selected()]?.dataset.href) || url());
      }
    });
    dialog.addEventListener("click", ({ target }) => {
      const href = target instanceof Element && target.closest("li")?.dataset.href;
      if (href) location.assign(href);
      else if (target === dialog) dialog.close();
    });
  }
}
