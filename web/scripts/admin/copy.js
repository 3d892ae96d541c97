// Copies ids and code, and announces it.
{
  /** @param {HTMLElement} button */
  const copy = async (button) => {
    const code = button.dataset.copy ? null : button.previousElementSibling;
    const status = /** @type {HTMLElement} */ (document.getElementById("status"));
    const text = button.dataset.copy || code?.textContent || "";
    try {
      await navigator.clipboard.writeText(text);
      status.textContent = "Copied.";
    } catch {
      // Browsers have no clipboard on plain HTTP.
      if (!code) button.textContent = text;
      getSelection()?.selectAllChildren(code ?? button);
      status.textContent = "Selected. Press Ctrl C to copy.";
    }
    setTimeout(() => (status.textContent = ""), 3000);
  };

  document.addEventListener("click", ({ target }) => {
    const button = target instanceof Element && target.closest("[data-copy]");
    if (button instanceof HTMLElement) copy(button);
  });
}
