// Fills fields in from the controls beside them: a calendar, a palette or an upload. Also searches long lists.
{
  /** @param {string | undefined} id */
  const fieldOf = (id) => /** @type {HTMLInputElement | HTMLSelectElement} */ (document.getElementById(id ?? ""));

  /** Sets a field as if it had been typed, so that the preview follows. @param {string | undefined} id @param {string} value */
  const fill = (id, value) => {
    fieldOf(id).value = value;
    fieldOf(id).dispatchEvent(new Event("input", { bubbles: true }));
  };

  /** Lets each calendar and palette show what its field holds. */
  const follow = () => {
    for (const chooser of document.querySelectorAll("input")) {
      if (!chooser.dataset.chooses) continue;
      const pattern = chooser.type === "color" ? /^#[\da-f]{6}$/i : /^[\d-]{10} \d\d:\d\d/;
      const shown = fieldOf(chooser.dataset.chooses).value.match(pattern)?.[0].replace(" ", "T");
      if (shown && shown !== chooser.value) chooser.value = shown;
      chooser.classList.toggle("unset", !shown);
    }
  };

  /** @param {HTMLInputElement} search */
  const narrow = (search) => {
    /** @param {string} text */
    const plain = (text) => text.toLowerCase().replaceAll("_", " ");
    for (const option of fieldOf(search.dataset.narrows).querySelectorAll("label")) {
      option.hidden = !plain(option.textContent ?? "").includes(plain(search.value.trim()));
    }
  };

  /**
   * Posts an image to the page's upload form without leaving the page. That form redirects to this page, from which the
   * new option is copied.
   * @param {HTMLInputElement} chooser
   * @param {File} file
   */
  const upload = async (chooser, file) => {
    const body = new FormData();
    body.set("stateChecker", String(new FormData(chooser.form ?? undefined).get("stateChecker")));
    body.set("file", file);
    const response = await fetch(`${location.pathname}/upload?chooser=true`, { method: "POST", body });
    const page = new DOMParser().parseFromString(await response.text(), "text/html");

    const id = new URL(response.url).searchParams.get("uploaded");
    const option = [...page.querySelectorAll("option")].find(({ value }) => value === id);
    if (!option) {
      throw new Error((page.querySelector(".wrong") ?? page.querySelector(".notice.error") ?? page.querySelector(".lede"))?.textContent);
    }

    for (const other of document.querySelectorAll("[data-uploads]")) {
      const list = /** @type {HTMLSelectElement} */ (fieldOf(other.getAttribute("data-uploads") ?? ""));
      if (![...list.options].some(({ value }) => value === id)) list.add(new Option(option.text, option.value));
    }
    fill(chooser.dataset.uploads, option.value);
  };

  document.addEventListener("input", ({ target }) => {
    if (!(target instanceof HTMLInputElement)) return;
    if (target.dataset.narrows) narrow(target);
    else if (target.dataset.chooses) fill(target.dataset.chooses, target.value.replace("T", " "));
    else follow();
  });

  // Enter would submit the form around the search field.
  document.addEventListener("keydown", (event) => {
    if (event.key === "Enter" && event.target instanceof HTMLElement && event.target.dataset.narrows) event.preventDefault();
  });

  document.addEventListener("change", async ({ target }) => {
    if (!(target instanceof HTMLInputElement) || !target.dataset.uploads || !target.files?.length) return;
    const status = /** @type {HTMLElement} */ (document.getElementById("status"));
    try {
      await upload(target, target.files[0]);
      status.textContent = "";
    } catch (error) {
      status.textContent = `The image was not uploaded. ${error instanceof Error ? error.message : ""}`;
    }
    target.value = "";
  });

  follow();
}
