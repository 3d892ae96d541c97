// Reports failed htmx requests, and keeps a page from reloading under the user's hands.
{
  const status = /** @type {HTMLElement} */ (document.getElementById("status"));
  const PAUSED = "Updates are paused while the focus or a selection is in the page.";
  let hasFailed = false;

  /** @param {string} problem */
  const report = (problem) => {
    hasFailed = true;
    status.textContent = `${problem} This page may be out of date.`;
  };

  document.addEventListener("htmx:sendError", () => report("The server does not answer."));
  document.addEventListener("htmx:afterRequest", (event) => {
    const { xhr, successful } = /** @type {CustomEvent<{xhr: XMLHttpRequest, successful?: boolean}>} */ (event).detail;
    if (successful && hasFailed) {
      hasFailed = false;
      status.textContent = "";
    } else if (xhr.status >= 400) {
      const page = new DOMParser().parseFromString(xhr.responseText, "text/html");
      report(page.querySelector(".lede")?.textContent ?? "The server cannot answer now.");
    }
  });

  document.addEventListener("htmx:beforeSwap", (event) => {
    const content = document.getElementById("content");
    if (!content || event.target !== content) return;
    const isInUse =
      content.contains(document.activeElement) ||
      content.querySelector("details[open]") ||
      getSelection()?.isCollapsed === false;
    if (isInUse) event.preventDefault();
    if (isInUse) status.textContent = PAUSED;
    else if (status.textContent === PAUSED) status.textContent = "";
  });
}
