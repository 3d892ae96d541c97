// Hides the fields that do not apply, and opens the fold that a link leads into.
{
  /**
   * Whether a setting applies. It does unless the control that it depends on has another value, or is hidden itself.
   * @param {Element | null} setting
   * @returns {boolean}
   */
  const applies = (setting) => {
    const form = setting?.closest("form");
    const name = setting?.getAttribute("data-depends-on");
    const controls = [...(form?.querySelectorAll(`[name="${CSS.escape(name ?? "")}"]`) ?? [])];
    const control = controls.find((one) => one.matches(":checked")) ?? controls[0];
    if (!(control instanceof HTMLInputElement || control instanceof HTMLSelectElement)) return true;
    // A text field holds a stored key that this type of provider does not read.
    if (control.type === "text") return true;
    const unchecked = control.type === "checkbox" ? "false" : "";
    const value = control.matches("select, :checked") ? control.value : unchecked;
    /** @type {string[]} */
    const wanted = JSON.parse(setting?.getAttribute("data-values") ?? "[]");
    return wanted.includes(value) && applies(control.closest(".setting"));
  };

  /** @param {string} hash */
  const targetOf = (hash) => document.getElementById(hash.slice(1));

  const hideDependents = () => {
    for (const setting of document.querySelectorAll("[data-depends-on]")) {
      setting.removeAttribute("data-idle");
      setting.toggleAttribute("hidden", !applies(setting) && !setting.contains(targetOf(location.hash)));
    }
  };

  const reveal = () => {
    hideDependents();
    const target = targetOf(location.hash);
    target?.closest("details")?.setAttribute("open", "");
    target?.scrollIntoView();
  };

  addEventListener("change", hideDependents);
  for (const type of ["pageshow", "hashchange"]) addEventListener(type, reveal);
}
