// Optional enhancements of all pages. Every page also works without JavaScript.
import { markInput, readDraft, willRestore, writeDraft } from "./drafts.js";
import { $, $$, refresh } from "./page.js";
import { isBusy, startProgress } from "./progress.js";

const REFRESH_MS = 2000;

// Unlike cookies, local storage is private to this port, so it can remember the session's path.
if (document.body.dataset.root) localStorage.root = document.body.dataset.root;
else if (localStorage.root) {
  const root = localStorage.root;
  delete localStorage.root;
  if (location.pathname === "/" && !location.search) location.replace(`${root}/`);
}

// The ID of a result has done its job, unless the message is to stay after a reload.
if (!$("#result-command")) history.replaceState(history.state, "", location.href.replace(/[?&]result=\w+(?=#|$)/, ""));

async function poll() {
  if (!document.hidden && !isBusy()) await refresh();
  setTimeout(poll, REFRESH_MS);
}
if ($("[data-live]")) setTimeout(poll, REFRESH_MS / 4);

// Pages must not be cached, so after Back a browser shows empty forms, and it cannot show the response to a POST at all.
// The history entry therefore keeps what was typed, and a response takes the place of the page that has the form.
const pageForms = () => $$("main form[method=post]").filter((form) => !form.closest("#table, .plan"));
const nameOf = (form) => `${form.getAttribute("action")} ${Object.keys(readDraft(form))}`;

function keepInput(form) {
  if (!pageForms().includes(form)) return;
  try {
    history.replaceState({ ...history.state, drafts: { ...history.state?.drafts, [nameOf(form)]: readDraft(form) } }, "");
  } catch {
    // The text is larger than a history entry may be. The form must still work.
  }
}
for (const type of ["input", "change"]) addEventListener(type, ({ target }) => keepInput(target.closest("form")));

const discardInput = () => history.replaceState({ ...history.state, drafts: {} }, "");
addEventListener("click", (event) => {
  if (event.target.closest("a[data-cancel]") && !event.defaultPrevented) discardInput();
});

const submitted = JSON.parse(sessionStorage.submitted ?? "null");
delete sessionStorage.submitted;
const [navigation] = performance.getEntriesByType("navigation");
if (submitted?.action === location.href && navigation.type === "navigate" && !navigation.redirectCount) {
  history.replaceState(submitted.state, "", submitted.from);
  if ($("[data-saved]")) discardInput();
  for (const form of pageForms()) if ($("[aria-invalid], .notice.bad", form) || $("[name^=was-]", form)) keepInput(form);
  if (submitted.isRestored) pageForms().forEach(markInput);
} else if (navigation.type === "navigate") {
  discardInput(); // A link to the address that is already shown keeps the history entry.
} else {
  addEventListener("load", () => {
    for (const form of pageForms()) writeDraft(form, history.state?.drafts?.[nameOf(form)] ?? {});
  });
}

let stopProgress;
addEventListener("submit", (event) => {
  const form = event.target;
  if (form.ariaBusy) event.preventDefault();
  if (event.defaultPrevented || form.method !== "post" || event.submitter?.matches("[data-download]")) return;
  const action = new URL(event.submitter?.getAttribute("formaction") ?? form.getAttribute("action"), location).href;
  stopProgress = startProgress(form, event.submitter);
  const request = { action, from: location.href, isRestored: willRestore(form, event.submitter) };
  try {
    sessionStorage.submitted = JSON.stringify({ ...request, state: history.state });
  } catch {
    sessionStorage.submitted = JSON.stringify(request);
  }
});
addEventListener("pageshow", () => stopProgress?.());
$("[aria-invalid]")?.focus();
