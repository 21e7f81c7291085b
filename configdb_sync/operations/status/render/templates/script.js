// Filter the table while the user types. Without JavaScript, submitting the form does the same. "/" focuses the field.
(() => {
  const field = document.querySelector("input[data-table]");
  if (!field) return;
  const rows = [...document.querySelectorAll(`#${field.dataset.table} tbody tr`)];
  const searchTexts = rows.map((row) => (row.dataset.search ?? row.cells[0].textContent).toLowerCase());
  const countLabel = document.getElementById("match-count");
  let timer = 0;
  const filterRows = () => {
    if ("partial" in field.dataset) {
      // Hiding rows would suggest that nothing on the other pages matches.
      if (countLabel) countLabel.textContent = "(press Enter to search all)";
      return;
    }
    const query = field.value.toLowerCase();
    let matchCount = 0;
    rows.forEach((row, index) => {
      row.hidden = !searchTexts[index].includes(query);
      if (!row.hidden && row.className !== "problems") matchCount += 1;
    });
    if (countLabel) countLabel.textContent = `${matchCount} shown`;
  };
  field.addEventListener("input", () => {
    clearTimeout(timer);
    timer = setTimeout(filterRows, 120);
  });
  document.addEventListener("keydown", (event) => {
    if (event.key === "/" && !/^(INPUT|SELECT|TEXTAREA)$/.test(document.activeElement.tagName)) {
      event.preventDefault();
      field.focus();
    }
  });
})();
// Make the matrix a single tab stop, and move between its links with the arrow keys.
(() => {
  const body = document.querySelector("#matrix tbody");
  if (!body) return;
  let currentLink;
  const setTabStop = (link) => {
    if (currentLink) currentLink.tabIndex = -1;
    currentLink = link;
    currentLink.tabIndex = 0;
  };
  const links = body.querySelectorAll("a");
  for (const link of links) link.tabIndex = -1;
  if (links.length) setTabStop(links[0]);
  body.addEventListener("focusin", (event) => {
    if (event.target.matches("a")) setTabStop(event.target);
  });
  const steps = { ArrowUp: [-1, 0], ArrowDown: [1, 0], ArrowLeft: [0, -1], ArrowRight: [0, 1] };
  body.addEventListener("keydown", (event) => {
    const step = steps[event.key];
    let cell = event.target.closest("td.cell, th");
    if (!step || !cell) return;
    event.preventDefault();
    const rows = [...body.rows].filter((row) => !row.hidden && row.className !== "problems");
    let rowIndex = rows.indexOf(cell.parentElement);
    let columnIndex = cell.cellIndex;
    do {
      rowIndex += step[0];
      columnIndex += step[1];
      cell = rows[rowIndex]?.cells[columnIndex];
    } while (cell && !cell.querySelector("a"));
    cell?.querySelector("a")?.focus();
  });
})();
// Reload live pages periodically. Postpone the reload while the tab is hidden or the user is interacting with it.
(() => {
  const seconds = document.body.dataset.refreshSeconds;
  if (!seconds) return;
  const isInUse = () =>
    document.querySelector(":focus-visible, details[open]") ||
    !getSelection().isCollapsed ||
    [...document.querySelectorAll("input")].some((field) => field.value !== field.defaultValue);
  const reloadIfIdle = () => (document.hidden || isInUse() ? setTimeout(reloadIfIdle, 1000) : location.reload());
  setTimeout(reloadIfIdle, seconds * 1000);
})();
