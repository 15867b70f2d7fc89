// The selected records. They stay selected on other pages of the table, and during another search.
import { $, $$ } from "./page.js";

const STORED = `selected ${location.pathname}`;
const selected = new Set(JSON.parse(sessionStorage[STORED] ?? "[]"));
const boxes = () => $$("[name^='select:']");
const keyOf = (box) => box.name.slice("select:".length);
let [matching, pending] = [[], Promise.resolve()];

function show() {
  if (!$("#selection")) return;
  sessionStorage[STORED] = JSON.stringify([...selected]);
  for (const box of boxes()) box.checked = selected.has(keyOf(box));
  const all = $("[name=all]");
  if (all) {
    const count = Number(all.dataset.count);
    const hasOtherPages = count > boxes().length;
    const hasRest = !hasOtherPages || (matching.length ? matching.every((key) => selected.has(key)) : selected.size >= count);
    all.checked = boxes().every((box) => box.checked) && hasRest;
    all.indeterminate = !all.checked && selected.size > 0;
  }
  $("#selection").hidden = !selected.size;
  const hidden = selected.size - boxes().filter((box) => box.checked).length;
  const text = `${selected.size.toLocaleString()} selected${hidden ? `, ${hidden.toLocaleString()} not shown` : ""}`;
  if ($("#selected").textContent !== text) $("#selected").textContent = text;
}

function select(keys, isSelected) {
  for (const key of keys) isSelected ? selected.add(key) : selected.delete(key);
  show();
}

function readKeys(url) {
  url.searchParams.set("keys", "");
  return fetch(url).then((response) => response.json());
}

async function selectMatching(isSelected) {
  matching = await readKeys(new URL(location)).catch(() => boxes().map(keyOf));
  select(matching, isSelected);
}

let unseen = "";
/** A selected record that the table does not show may be on another page, but it may also be deleted or renamed. */
async function forgetDeleted() {
  const shown = new Set(boxes().map(keyOf));
  const keys = [...selected].filter((key) => !shown.has(key));
  if (unseen === (unseen = keys.join()) || !keys.length) return;
  const existing = new Set(await readKeys(new URL(location.pathname, location)).catch(() => keys));
  deselect(keys.filter((key) => !existing.has(key)));
}

/** Return the selected keys, once every click so far has been counted. */
export const readSelection = () => pending.then(() => [...selected]);
export const deselect = (keys) => select(keys, false);

const announceChange = () => document.dispatchEvent(new Event("selection-edited"));
let waiting = 0;
addEventListener("change", ({ target }) => {
  if (!target.matches("[name=all], [name^='select:']")) return;
  const { checked } = target;
  if (target.name === "all") for (const box of boxes()) box.checked = checked;
  waiting += 1;
  announceChange();
  // Clicks count in their order, although "Select all" must first ask for the keys on the other pages.
  pending = pending.then(async () => {
    await (target.name === "all" ? selectMatching(checked) : select([keyOf(target)], checked));
    waiting -= 1;
  });
});
$("#search").addEventListener("input", () => (matching = []));
$("#selection")?.addEventListener("reset", () => (announceChange(), setTimeout(() => deselect([...selected]))));
document.addEventListener("swapped", () => waiting || (show(), forgetDeleted()));
addEventListener("pageshow", show);
show();
