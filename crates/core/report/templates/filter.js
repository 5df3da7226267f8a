"use strict";

/** The number of workloads that "Show more" adds. */
const MORE_ROWS = 100;

/**
 * @template {Element} T
 * @param {string} selector
 * @param {new () => T} type
 * @param {ParentNode} parent
 * @returns {T[]}
 */
function all(selector, type, parent = document) {
  return [...parent.querySelectorAll(selector)].flatMap((element) => (element instanceof type ? [element] : []));
}

/**
 * Returns a test for lowercase texts that have every word of a search.
 * @param {HTMLInputElement} search
 * @returns {(text: string) => boolean}
 */
function matcher(search) {
  const words = search.value.toLowerCase().split(/\s+/);
  return (text) => words.every((word) => text.includes(word));
}

/** @param {HTMLElement} controls */
function setUpWorkloads(controls) {
  const [search] = all("#workload-search", HTMLInputElement);
  const [status] = all("#workload-status", HTMLSelectElement);
  const [more] = all("#more-workloads", HTMLButtonElement);
  const [count] = all("#workloads-shown", HTMLElement);

  // The evidence is not searched, because it may name other workloads.
  const rows = all("#workloads tbody tr", HTMLTableRowElement).map((row) => {
    const labels = all("th, summary", HTMLElement, row).map((label) => label.textContent);
    return { row, text: labels.join(" ").toLowerCase() };
  });
  const firstRows = rows.filter(({ row }) => !row.hidden).length;
  let limit = firstRows;

  function filter() {
    const matches = matcher(search);
    const cell = status.value ? `td.${status.value}` : "td";

    let matching = 0;
    for (const { row, text } of rows) {
      const isMatch = matches(text) && row.querySelector(cell) !== null;
      matching += isMatch ? 1 : 0;
      row.toggleAttribute("hidden", !isMatch || matching > limit);
    }

    more.hidden = matching <= limit;
    count.textContent = matching === 0 ? "No workload matches." : `Showing ${Math.min(limit, matching)} of ${matching}.`;
  }

  controls.addEventListener("input", () => {
    limit = firstRows;
    filter();
  });
  more.addEventListener("click", () => {
    const firstNew = limit;
    limit += MORE_ROWS;
    filter();

    // The keyboard continues with the new rows, which are above the button.
    rows.filter(({ row }) => !row.hidden)[firstNew].row.querySelector("summary")?.focus();
  });
  filter();
}

/** @param {HTMLElement} controls */
function setUpFindings(controls) {
  const [search] = all("#search", HTMLInputElement);
  const [namespace] = all("#namespace", HTMLSelectElement);
  const [expand] = all("#expand", HTMLButtonElement);
  const [count] = all("#shown", HTMLElement);
  const outcomes = all("[type=checkbox]", HTMLInputElement, controls);

  const cards = all(".finding", HTMLDetailsElement).map((card) => ({
    card,
    text: card.textContent.toLowerCase(),
    namespaces: card.dataset.namespaces?.split("/") ?? [],
  }));

  function filter() {
    const matches = matcher(search);

    let shown = 0;
    for (const { card, text, namespaces } of cards) {
      const isOff = outcomes.some((box) => !box.checked && card.classList.contains(box.value));
      card.hidden = isOff || !matches(text) || (namespace.value !== "" && !namespaces.includes(namespace.value));
      shown += card.hidden ? 0 : 1;
    }

    for (const group of all(".alike", HTMLDetailsElement)) {
      group.hidden = !group.querySelector(".finding:not([hidden])");
      group.open = search.value.trim() !== "" || namespace.value !== "";
    }
    count.textContent = shown === cards.length ? "" : `${shown} of ${cards.length} findings match.`;
  }

  controls.addEventListener("input", filter);
  controls.addEventListener("reset", () => {
    search.value = namespace.value = "";
    for (const box of outcomes) box.checked = true;
    filter();
  });
  expand.addEventListener("click", () => {
    const open = expand.toggleAttribute("data-open");
    for (const { card } of cards) card.open = open;
    expand.textContent = open ? "Collapse all" : "Expand all";
  });
  filter();
}

/**
 * Opens the finding that a link leads to, and clears a filter that hides it.
 * @param {string} hash
 */
function reveal(hash) {
  const card = hash.startsWith("#finding-") && document.getElementById(hash.slice(1));
  if (!card) return;

  if (card.hidden) document.getElementById("filter")?.dispatchEvent(new Event("reset"));
  for (const details of [card, card.closest(".alike")]) details?.toggleAttribute("open", true);
}

for (const control of all(".scripted", HTMLElement)) control.hidden = false;
for (const controls of all("#workload-filter", HTMLElement)) setUpWorkloads(controls);
for (const controls of all("#filter", HTMLElement)) setUpFindings(controls);

document.addEventListener("click", ({ target }) => {
  if (target instanceof Element) reveal(target.closest("a")?.hash ?? "");
});
reveal(location.hash);
