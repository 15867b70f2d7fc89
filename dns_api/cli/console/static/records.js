// Editing in the record table. The form and the plan are ordinary pages, whose `#work` part is shown below the row.
import { markInput, readDraft, willRestore, writeDraft } from "./drafts.js";
import { $, $$, MESSAGE, discardRefreshes, element, load, refresh, showMessage, update } from "./page.js";
import { isBusy, startProgress } from "./progress.js";
import { enhanceRecordForm } from "./record_form.js";
import { deselect, readSelection } from "./selection.js";

const SEARCH_DELAY_MS = 150;
const ZONE = $("#search").getAttribute("action");
// A new session has another root, and the same user gets their input back in it.
const STORED = `editor ${document.body.dataset.user} ${ZONE.slice(document.body.dataset.root.length)}`;
/** `open` has the query of the form that is shown, and the ID of its row. `drafts` has the unsaved input by that query. */
const state = JSON.parse(sessionStorage[STORED] ?? '{"drafts": {}}');
const store = () => (sessionStorage[STORED] = JSON.stringify(state));
/** The row or button that the editor belongs to, and the selected keys that its plan is about. */
let [rowId, opener, planned] = ["", null, []];

function currentView() {
  const view = new URLSearchParams(location.search);
  view.delete("changed");
  return view.toString();
}

function close() {
  $("#editor")?.remove();
  delete state.open;
  store();
}

const reopen = () => open(`${ZONE}/record${state.open.query}`, state.open.row);

function discardDraft() {
  if (state.open) delete state.drafts[state.open.query];
}

function show(work) {
  const row = document.getElementById(rowId);
  $("#editor")?.remove();
  if (row) row.after(element("tr", { id: "editor", "data-below": rowId }, element("td", { colspan: row.cells.length }, work)));
  else $("#search").after(element("div", { id: "editor" }, work));
  enhanceRecordForm($(".record-form", work));
  if (work.matches(".plan") && !history.state?.isPlan) history.pushState({ isPlan: true }, "");
  // A plan takes the focus itself, so that a second press of Enter does not confirm it unread.
  work.tabIndex = -1;
  const fields = $$("[aria-invalid], [autofocus], .record-form :is(#values, #value-fields input)", work).filter((each) => !each.hidden);
  (fields.find((each) => each.ariaInvalid) ?? fields[0] ?? work).focus({ preventScroll: true });
  work.scrollIntoView({ block: work.offsetHeight > innerHeight - 100 ? "start" : "nearest" });
  document.dispatchEvent(new Event("swapped"));
}

/** Show what an error page says, and leave the form as it is. */
function showFailure(page) {
  const title = page ? $("h1", page)?.textContent : "The console does not respond";
  const text = (page && $(".dialog .notice", page)?.textContent) || "Check whether your change was saved before you repeat it.";
  const notice = element("div", { id: "failure", class: "notice bad", role: "alert" }, element("h2", {}, title ?? "The request failed"), element("p", {}, text));
  $("#failure")?.remove();
  if ($("#work")) $("#work").prepend(notice);
  else show(element("div", { id: "work" }, notice, element("a", { class: "button", href: location.href, "data-cancel": "" }, "Close")));
  notice.scrollIntoView({ block: "nearest" });
}

function restoreDraft(form, draft) {
  if (!form || !draft || !writeDraft(form, draft)) return;
  const discard = element("button", { type: "button", class: "link" }, "Discard it");
  discard.addEventListener("click", () => (discardDraft(), reopen()));
  $("h2", form).after(element("p", { class: "muted field" }, "The marked fields have your unsaved input. ", discard));
}

let latest = 0;
async function open(address, row) {
  const [url, request] = [new URL(address, location), ++latest];
  url.searchParams.delete("view");
  const query = url.search;
  url.searchParams.set("view", currentView());
  $("#table").ariaBusy = "true";
  const { page, isRedirected } = await load(url);
  if (request !== latest) return;
  $("#table").ariaBusy = null;
  close();
  [rowId, planned] = [row, row ? [row.slice("row:".length)] : []];
  const work = page?.getElementById("work");
  if (isRedirected) return showMessage(page);
  if (!work) return showFailure(page);
  if ($(".record-form", work)) state.open = { query, row };
  show(work);
  restoreDraft($(".record-form", work), state.drafts[query]);
  store();
}

/** The server has answered with a redirect to the table or, for "Save and add another", to an empty form. */
async function finish(page, url, body) {
  discardDraft();
  close();
  if (body.has("selected") || body.has("delete")) deselect(rowId && !body.has("delete") ? [] : planned);
  const table = new URL(`${ZONE}?${currentView()}`, location);
  if (url.searchParams.has("changed")) table.searchParams.set("changed", url.searchParams.get("changed"));
  history.replaceState(null, "", table);
  showMessage(page);
  const next = page.getElementById("work");
  if (next) {
    state.open = { query: "", row: "" };
    show(next);
    return refresh();
  }
  discardRefreshes();
  update(page);
  const target = $("tr.changed .actions a") ?? $(`${MESSAGE} a`) ?? $("main");
  target.focus({ preventScroll: true });
  target.closest("tr")?.scrollIntoView({ block: "nearest" });
}

/** How often the user has changed the selection. */
let selectionEdits = 0;

async function submit(form, button) {
  const editsBefore = selectionEdits;
  const isRestored = willRestore(form, button);
  const stop = startProgress(form, button);
  const body = new URLSearchParams(new FormData(form, button));
  body.set("view", currentView());
  if (!form.closest("#editor")) {
    close();
    [rowId, opener, planned] = [button?.closest("tr")?.id ?? "", button, []];
  }
  if (form.id === "selection") {
    for (const name of [...body.keys()]) if (name === "all" || name.startsWith("select:")) body.delete(name);
    planned = await readSelection();
    body.set("selected", planned.join(" "));
  }
  const { page, url, isRedirected } = await load(form.getAttribute("action"), body);
  stop();
  $(MESSAGE)?.remove(); // Its Undo would seem to be about this request.
  if (isRedirected) return finish(page, url, body);
  if (form.id === "selection" && editsBefore !== selectionEdits) return submit(form, button);
  const error = page?.getElementById("selection-error");
  if (form.id === "selection") {
    $("#selection-error").replaceChildren(...(error?.childNodes ?? []));
    form.ttl.ariaInvalid = error && $("#selection [name=ttl]", page).getAttribute("aria-invalid");
    if (error) return form.ttl.ariaInvalid && form.ttl.focus();
  }
  const work = page?.getElementById("work");
  if (work) show(work);
  else if (error) showFailure(element("div", {}, element("div", { class: "dialog" }, element("p", { class: "notice" }, error.textContent))));
  else showFailure(page);
  if (isRestored && work) $$(".record-form", work).forEach(markInput);
}

function leave() {
  close();
  if (history.state?.isPlan) history.replaceState(null, "");
}

function cancel() {
  discardDraft();
  leave();
  const again = $$("a, button").find((each) => each.ariaLabel && each.ariaLabel === opener?.ariaLabel);
  (again ?? opener)?.focus();
}

document.addEventListener("click", (event) => {
  const link = event.target.closest("main a");
  if (!link || event.ctrlKey || event.metaKey || event.shiftKey) return;
  const isCancel = link.matches("#editor [data-cancel]");
  if (!isCancel && !["record", "selection", "undo"].some((each) => link.pathname === `${ZONE}/${each}`)) return;
  event.preventDefault();
  if (isBusy()) return;
  if (isCancel) return cancel();
  opener = link;
  open(link.href, link.closest("#rows > tr")?.id ?? "");
});

document.addEventListener("submit", (event) => {
  if (!event.target.matches("#table form[method=post]")) return;
  event.preventDefault();
  if (!isBusy()) submit(event.target, event.submitter);
});

document.addEventListener("keydown", ({ key, target, isComposing }) => {
  if (key === "Escape" && !isComposing && !isBusy() && target.closest("#editor")) cancel();
});

for (const type of ["input", "change"]) {
  document.addEventListener(type, ({ target }) => {
    const form = target.closest(".record-form");
    if (!form || !state.open) return;
    state.drafts[state.open.query] = readDraft(form);
    store();
  });
}

// A plan for the earlier selection would still delete a record that the user has just unticked.
document.addEventListener("selection-edited", () => {
  selectionEdits += 1;
  if (!rowId && $("#editor [name=selected]") && !isBusy()) leave();
});

// The browser's Back button leaves a plan, as the plan's own buttons do.
addEventListener("popstate", () => {
  for (const name of ["q", "type"]) $("#search")[name].value = new URLSearchParams(location.search).get(name) ?? "";
  if ($("#editor .plan") && !isBusy()) ($("#editor [name=back]") ?? $("#editor [data-cancel]")).click();
  refresh();
});

let debounce;
$("#search").addEventListener("input", ({ currentTarget }) => {
  const fields = [...new FormData(currentTarget)].filter(([, text]) => text);
  history.replaceState(null, "", `${ZONE}?${new URLSearchParams(fields)}`);
  clearTimeout(debounce);
  debounce = setTimeout(refresh, SEARCH_DELAY_MS);
});

// The message stays in view while the table scrolls, so it needs a way to go.
function addDismissButton() {
  const button = element("button", { type: "button", class: "quiet dismiss", "aria-label": "Dismiss" }, "×");
  button.addEventListener("click", () => (button.parentElement.remove(), $("main").focus({ preventScroll: true })));
  $(MESSAGE)?.append(button);
}
document.addEventListener("message-shown", addDismissButton);
addDismissButton();

if (state.open && state.drafts[state.open.query]) reopen();
