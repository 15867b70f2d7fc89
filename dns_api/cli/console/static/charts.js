// The values of a chart's column, for the pointer, a finger and the arrow keys.
const tooltip = document.getElementById("tooltip");
const TIME = new Intl.DateTimeFormat(undefined, { timeStyle: "medium" });
const RATE = new Intl.NumberFormat(undefined, { maximumFractionDigits: 1 });
// A refresh replaces the charts every few seconds, so this holds no elements.
let shown = null;

const element = (tag, properties, ...children) => {
  const created = Object.assign(document.createElement(tag), properties);
  created.append(...children);
  return created;
};
const columnsOf = (chart) => [...chart.querySelectorAll("[data-time]")];

function show(chart, column, hasFocus = false) {
  document.querySelector(".chart .current")?.classList.remove("current");
  tooltip.hidden = !column;
  shown = column ? { id: chart.id, time: column.dataset.time, hasFocus } : null;
  if (!column) return;
  column.classList.add("current");
  const [rates, tones] = [column.dataset.rates.split(" "), chart.dataset.tones.split(" ")];
  const rows = JSON.parse(chart.dataset.series).map((name, index) =>
    element("li", { className: tones[index] }, element("span", { className: "grow" }, name), element("strong", {}, `${RATE.format(rates[index])}/s`)));
  tooltip.replaceChildren(element("small", {}, TIME.format(new Date(column.dataset.time))), element("ul", { className: "totals" }, ...rows));
  const box = column.getBoundingClientRect();
  const left = box.left - tooltip.offsetWidth - 8;
  tooltip.style.left = `${Math.max(8, left >= 8 ? left : Math.min(box.right + 8, innerWidth - tooltip.offsetWidth - 8))}px`;
  tooltip.style.top = `${box.top + scrollY}px`;
}

for (const type of ["pointermove", "pointerdown"]) {
  addEventListener(type, ({ target }) => {
    const column = target.closest?.(".chart [data-time]");
    if (column || !shown?.hasFocus || type === "pointerdown") show(column?.closest(".chart"), column);
  });
}
addEventListener("focusin", ({ target }) => {
  if (!target.matches(".chart")) show();
  else if (shown?.id !== target.id) show(target, columnsOf(target).at(-1), true);
});
addEventListener("keydown", (event) => {
  if (event.key === "Escape") return show();
  const step = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
  if (!step || !event.target.matches(".chart")) return;
  event.preventDefault();
  const columns = columnsOf(event.target);
  const index = columns.findIndex((each) => each.dataset.time === shown?.time);
  show(event.target, columns[index + step] ?? columns.at(index), true);
});
new MutationObserver(() => {
  const chart = shown && document.getElementById(shown.id);
  if (!chart || chart.querySelector(".current")) return;
  const columns = columnsOf(chart);
  show(chart, columns.find((each) => each.dataset.time >= shown.time) ?? columns.at(-1), shown.hasFocus);
  if (shown.hasFocus) chart.focus({ preventScroll: true });
}).observe(document.querySelector("main"), { childList: true });
