// Keyboard shortcuts. Those of a single key can be switched off (WCAG 2.1.4).
{
  const OFF = "keyraft-shortcuts-off";
  /** @type {Record<string, string | undefined>} */
  const PAGES = { h: "home", u: "users", g: "groups", c: "clients", r: "roles", e: "events", s: "settings" };
  const help = document.getElementById("shortcuts");
  const toggle = help?.querySelector("input");
  let previous = "";

  /** Moves the focus to a neighboring row of a table. @param {number} step */
  const move = (step) => {
    const links = [...document.querySelectorAll("tbody th a")];
    const at = links.findIndex((link) => link.closest("tr")?.contains(document.activeElement));
    const next = links[Math.max(0, at + step)];
    if (next instanceof HTMLElement) next.focus();
  };

  /** @param {string} key @returns {(() => void) | undefined} */
  const action = (key) => {
    const page = previous === "g" && PAGES[key];
    if (page) return () => location.assign(document.body.dataset.base + page);
    return {
      "/": () => document.getElementById("find")?.click(),
      "?": () => help instanceof HTMLDialogElement && help.showModal(),
      j: () => move(1),
      k: () => move(-1),
    }[key];
  };

  if (toggle) {
    toggle.checked = !localStorage.getItem(OFF);
    toggle.addEventListener("change", () => localStorage.setItem(OFF, toggle.checked ? "" : "true"));
    document.getElementById("show-shortcuts")?.addEventListener("click", () => action("?")?.());
    document.addEventListener("keydown", (event) => {
      const hasModifier = event.ctrlKey || event.metaKey || event.altKey;
      const isTyping = event.target instanceof Element && event.target.closest("input, select, textarea, dialog");
      const isSearch = (event.ctrlKey || event.metaKey) && event.key === "k";
      const isSingleKey = toggle.checked && !hasModifier && !isTyping;
      const run = isSearch ? action("/") : isSingleKey && action(event.key);
      previous = isSingleKey && !run ? event.key : "";
      if (!run) return;
      event.preventDefault();
      run();
    });
  }
}
