// Shows the values of a chart's bar below the chart: the bar under the pointer, or the one that the arrow keys reach.
{
  /** @param {Element | null | undefined} bar */
  const select = (bar) => {
    const figure = bar?.closest("figure");
    const readout = figure?.querySelector("output");
    if (!bar || !readout) return;

    figure?.querySelector(".selected")?.classList.remove("selected");
    bar.classList.add("selected");
    readout.textContent = bar.getAttribute("data-values");
  };

  for (const chart of document.querySelectorAll("svg")) {
    if (!chart.matches(".chart")) continue;

    chart.addEventListener("pointerover", ({ target }) => target instanceof Element && select(target.closest("g")));
    chart.addEventListener("focus", () => select(chart.querySelector(".selected") ?? chart.lastElementChild));
    chart.addEventListener("keydown", ({ key }) => {
      const selected = chart.querySelector(".selected");
      if (key === "ArrowLeft") select(selected?.previousElementSibling);
      if (key === "ArrowRight") select(selected?.nextElementSibling);
    });
  }
}
