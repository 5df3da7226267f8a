"use strict";
const byId = (id) => document.getElementById(id);
const cards = [...document.querySelectorAll(".finding")].map((card) => ({
  card,
  text: card.textContent.toLowerCase(),
  namespaces: card.dataset.namespaces.split("/"),
}));

function filter() {
  const words = byId("search").value.toLowerCase().split(/\s+/).filter(Boolean);
  const namespace = byId("namespace").value;
  const isOff = (card, outcome) => card.classList.contains(outcome) && byId("show-" + outcome)?.checked === false;
  let shown = 0;
  for (const { card, text, namespaces } of cards) {
    const matches = words.every((word) => text.includes(word)) && (!namespace || namespaces.includes(namespace));
    card.hidden = !matches || isOff(card, "fail") || isOff(card, "warn");
    shown += card.hidden ? 0 : 1;
  }
  for (const group of document.querySelectorAll(".alike")) {
    group.hidden = !group.querySelector(".finding:not([hidden])");
    group.open = words.length > 0 || namespace !== "";
  }
  byId("shown").textContent = shown === cards.length ? "" : `${shown} of ${cards.length} findings match.`;
}

function expand() {
  const open = byId("expand").textContent === "Expand all";
  for (const { card } of cards) card.open = open;
  byId("expand").textContent = open ? "Collapse all" : "Expand all";
}

// A link to a finding opens it, and clears a filter that hides it.
function reveal(hash) {
  const card = hash.startsWith("#finding-") && byId(hash.slice(1));
  if (!card) return;
  if (card.hidden) {
    byId("search").value = byId("namespace").value = "";
    for (const box of document.querySelectorAll(".filter [type=checkbox]")) box.checked = true;
    filter();
  }
  for (let details = card; details; details = details.parentElement.closest("details")) details.open = true;
}

if (byId("search")) {
  for (const control of document.querySelectorAll(".scripted")) control.hidden = false;
  byId("filter").addEventListener("input", filter);
  byId("expand").addEventListener("click", expand);
  filter();
}
document.addEventListener("click", (event) => reveal(event.target.closest("a")?.hash ?? ""));
reveal(location.hash);
