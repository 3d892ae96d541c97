// Lists the names that match what is typed into a field, or into the current line of a list.
{
  /** @param {HTMLInputElement | HTMLTextAreaElement} control */
  const attach = (control) => {
    const isList = control instanceof HTMLTextAreaElement;
    const list = Object.assign(document.createElement("ul"), { id: `${control.id}-names`, role: "listbox" });
    const popup = Object.assign(document.createElement("div"), { className: "options", hidden: true });
    const note = Object.assign(document.createElement("p"), { className: "meta", role: "status" });
    const anchor = Object.assign(document.createElement("div"), { className: "picker" });
    let request = new AbortController();
    let timer = 0;
    let selected = -1;

    /** The text before, of and after the line with the caret. */
    const split = () => {
      const { value, selectionStart } = control;
      const start = value.slice(0, selectionStart ?? 0).lastIndexOf("\n") + 1;
      const end = `${value}\n`.indexOf("\n", start);
      return { before: value.slice(0, start), line: value.slice(start, end), after: value.slice(end) };
    };

    /** @param {number} index */
    const select = (index) => {
      selected = index;
      [...list.children].forEach((option, at) => (option.ariaSelected = String(at === index)));
      const option = list.children[index];
      if (option) control.setAttribute("aria-activedescendant", option.id);
      else control.removeAttribute("aria-activedescendant");
      option?.scrollIntoView({ block: "nearest" });
    };

    /** @param {string[]} names @param {string} sentence */
    const show = (names, sentence) => {
      /** @type {(textContent: string, index: number) => HTMLElement} */
      const option = (textContent, index) =>
        Object.assign(document.createElement("li"), { id: `${list.id}-${index}`, role: "option", textContent });
      list.replaceChildren(...names.map(option));
      popup.hidden = names.length === 0;
      note.textContent = sentence;
      if (!isList) control.ariaExpanded = String(!popup.hidden);
      select(-1);
    };

    const cancel = () => {
      clearTimeout(timer);
      request.abort();
      request = new AbortController();
    };

    const close = () => {
      cancel();
      show([], "");
    };

    const search = async () => {
      const { line } = split();
      const url = `${document.body.dataset.base}${control.dataset.picker}?q=${encodeURIComponent(line)}`;
      const { signal } = request;
      try {
        const response = await fetch(url, { headers: { "HX-Request": "true" }, signal });
        /** @type {{names: string[], note: string}} */
        const found = await response.json();
        // A name that is typed in full needs no list, which would cover the next field.
        show(found.names.every((name) => name === line) ? [] : found.names, found.note);
      } catch {
        if (!signal.aborted) show([], "The search failed. Type the whole name.");
      }
    };

    const searchSoon = () => {
      cancel();
      select(-1);
      timer = window.setTimeout(search, 120);
    };

    /** @param {Element | null | undefined} option */
    const pick = (option) => {
      if (!option) return;
      const { before, after } = split();
      const name = option.textContent ?? "";
      // A list reads a line that starts with a quote as JSON, so that one name never becomes two.
      const line = isList && /^["\s]|\s$|[\r\n]/.test(name) ? JSON.stringify(name) : name;
      control.value = before + line + (after || (isList ? "\n" : ""));
      control.dispatchEvent(new Event("input", { bubbles: true }));
      close();
    };

    /** @param {KeyboardEvent} event */
    const onKey = (event) => {
      const count = list.children.length;
      if (event.isComposing) return;
      if (event.key === "ArrowDown" && count) select((selected + 1) % count);
      else if (event.key === "ArrowDown" && !split().after) searchSoon();
      else if (event.key === "ArrowUp" && selected >= 0) select(selected - 1);
      else if (event.key === "Enter" && selected >= 0) pick(list.children[selected]);
      else if (event.key === "Escape" && count) close();
      else return;
      event.preventDefault();
      event.stopPropagation();
    };

    list.ariaLabel = "Suggestions";
    if (!isList) control.role = "combobox";
    control.ariaAutoComplete = "list";
    control.setAttribute("aria-controls", list.id);
    popup.append(list);
    anchor.append(note, popup);
    control.after(anchor);
    close();
    for (const type of ["input", "click"]) control.addEventListener(type, searchSoon);
    control.addEventListener("blur", close);
    /** @type {HTMLElement} */ (control).addEventListener("keydown", onKey);
    // The focus stays in the field.
    popup.addEventListener("mousedown", (event) => event.preventDefault());
    list.addEventListener("click", ({ target }) => target instanceof Element && pick(target.closest("li")));
  };

  for (const control of document.querySelectorAll("[data-picker]")) {
    if (control instanceof HTMLInputElement || control instanceof HTMLTextAreaElement) attach(control);
  }
}
