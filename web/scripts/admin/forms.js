// Saves an edit without the review step, warns of unsaved changes, and counts selected rows.
{
  let hasChanges = Number(document.getElementById("change-count")?.dataset.count) > 0;

  const edit = document.querySelector("form[data-edit]");
  // The preview beside the form follows the typing, so the server need not show it again before it saves.
  edit?.append(Object.assign(document.createElement("input"), { type: "hidden", name: "_reviewed", value: "live" }));
  // A control without a name, such as the search in a list, changes nothing by itself.
  edit?.addEventListener("input", ({ target }) => (hasChanges ||= target instanceof Element && target.hasAttribute("name")));
  edit?.addEventListener("submit", () => (hasChanges = false));
  edit?.querySelector("[data-discard]")?.addEventListener("click", () => (hasChanges = false));
  edit?.addEventListener("htmx:afterSettle", () => {
    hasChanges &&= Number(document.getElementById("change-count")?.dataset.count) > 0;
  });
  addEventListener("beforeunload", (event) => hasChanges && event.preventDefault());

  document.addEventListener("submit", ({ target, submitter }) => {
    if (!(target instanceof HTMLFormElement) || target.method !== "post") return;
    submitter?.setAttribute("aria-busy", "true");
    // A download does not leave the page.
    setTimeout(() => submitter?.removeAttribute("aria-busy"), 5000);
  });

  document.addEventListener("change", ({ target }) => {
    if (!(target instanceof HTMLInputElement)) return;
    const label = target.form?.querySelector("[data-selected]");
    if (!label) return;
    const boxes = [...(target.form?.querySelectorAll("input") ?? [])].filter((box) => box.name === "id");
    if ("selectAll" in target.dataset) for (const box of boxes) box.checked = target.checked;
    label.textContent = `${boxes.filter((box) => box.checked).length} selected`;
  });
}
