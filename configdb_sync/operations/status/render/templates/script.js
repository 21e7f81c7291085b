// Filter the table while the user types. Without JavaScript, submitting the form does the same. "/" focuses the field.
(() => {
  const field = document.querySelector("input[data-table]");
  const countLabel = document.getElementById("match-count");
  if (!field || !countLabel) return;
  const rows = [...document.querySelectorAll(`#${field.dataset.table} tbody tr`)];
  const getText = (row) => {
    // A node's problems are shown and hidden together with the node.
    if (row.className === "problems") return getText(row.previousElementSibling);
    const content = field.dataset.table === "matrix" ? row.cells[0] : row;
    return `${row.dataset.search ?? ""} ${content.textContent}`.toLowerCase();
  };
  // The page shows a character such as a no-break space as an escape sequence, but users paste the character itself.
  const unescape = (text) => text.replace(/\\u([0-9a-f]{4})/g, (_, code) => String.fromCharCode(parseInt(code, 16)));
  const searchTexts = rows.map(getText).map((text) => `${text}\n${unescape(text)}`);
  const filterRows = () => {
    if ("partial" in countLabel.dataset) {
      // Hiding rows would suggest that nothing on the other pages matches.
      countLabel.textContent = "(press Enter to search all)";
      return;
    }
    const query = field.value.toLowerCase();
    rows.forEach((row, index) => (row.hidden = !searchTexts[index].includes(query)));
    countLabel.textContent = `${rows.filter((row) => !row.hidden && row.className !== "problems").length} shown`;
    document.dispatchEvent(new Event("filtered"));
  };
  field.addEventListener("input", filterRows);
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
    if (currentLink) currentLink.tabIndex = 0;
  };
  const links = body.querySelectorAll("a");
  for (const link of links) link.tabIndex = -1;
  const resetTabStop = () => setTabStop(body.querySelector("tr:not([hidden]) a"));
  resetTabStop();
  document.addEventListener("filtered", resetTabStop);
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
// Reload live pages periodically, keeping the typed text and the focus. Wait while the user is typing or reading.
(() => {
  const seconds = document.body.dataset.refreshSeconds;
  if (!seconds) return;
  const fields = [...document.querySelectorAll("input, select")];
  const identify = (element) => element.id || element.getAttribute("href") || element.name || element.textContent;
  if (history.state) {
    const { values, focus } = history.state;
    history.replaceState(null, "");
    fields.forEach((field, index) => {
      if (field.value === values[index]) return;
      field.value = values[index];
      field.dispatchEvent(new Event("input"));
    });
    const controls = [...document.querySelectorAll("a, input, select, button, summary")];
    controls.find((control) => identify(control) === focus)?.focus({ preventScroll: true });
  }
  let isTyping = false;
  document.addEventListener("keydown", () => (isTyping = true));
  const reloadIfIdle = () => {
    const isInUse = isTyping || document.querySelector("details[open]") || getSelection().toString();
    isTyping = false;
    if (document.hidden || isInUse) return setTimeout(reloadIfIdle, 3000);
    const focus = document.activeElement === document.body ? null : identify(document.activeElement);
    history.replaceState({ values: fields.map((field) => field.value), focus }, "");
    location.reload();
  };
  setTimeout(reloadIfIdle, seconds * 1000);
})();
