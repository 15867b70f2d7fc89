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
  const text = `${selected.size.toLocaleString()} selected`;
  if ($("#selected").textContent !== text) $("#selected").textContent = text;
}

function select(keys, isSelected) {
  for (const key of keys) isSelected ? selected.add(key) : selected.delete(key);
  show();
}

async function selectMatching(isSelected) {
  const url = new URL(location);
  url.searchParams.set("keys", "");
  matching = await fetch(url).then((response) => response.json()).catch(() => boxes().map(keyOf));
  select(matching, isSelected);
}

/** Return the selected keys, once every click so far has been counted. */
export const readSelection = () => pending.then(() => [...selected]);
export const deselect = (keys) => select(keys, false);

let waiting = 0;
addEventListener("change", ({ target }) => {
  if (!target.matches("[name=all], [name^='select:']")) return;
  const { checked } = target;
  if (target.name === "all") for (const box of boxes()) box.checked = checked;
  waiting += 1;
  // Clicks count in their order, although "Select all" must first ask for the keys on the other pages.
  pending = pending.then(async () => {
    await (target.name === "all" ? selectMatching(checked) : select([keyOf(target)], checked));
    waiting -= 1;
  });
});
$("#search").addEventListener("input", () => (matching = []));
$("#selection")?.addEventListener("reset", () => setTimeout(() => deselect([...selected])));
document.addEventListener("swapped", () => waiting || show());
addEventListener("pageshow", show);
show();
