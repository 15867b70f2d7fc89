// What the other scripts share: fetching a page, and refreshing the regions of this one that have `data-live`.
import { localizeTimes } from "./widgets.js";

export const $ = (selector, root = document) => root.querySelector(selector);
export const $$ = (selector, root = document) => [...root.querySelectorAll(selector)];
export const MESSAGE = "main > .notice[role=status]";

export function element(tag, attributes, ...children) {
  const node = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) node.setAttribute(name, value);
  node.append(...children);
  return node;
}

/**
 * Request a page, with a POST if there is a `body`. `page` is null if the console does not respond.
 * If the session has ended, nothing on this page works any longer. The sign-in form then takes its place.
 */
export async function load(url, body) {
  try {
    const response = await fetch(url, body && { method: "POST", body });
    const page = new DOMParser().parseFromString(await response.text(), "text/html");
    if (page.getElementById("sign-in")) return new Promise(() => location.reload());
    localizeTimes(page);
    return { page, url: new URL(response.url), isRedirected: response.redirected };
  } catch {
    return { page: null };
  }
}

/** Show the result of a request that this window has made. `page` is the page that the request has led to. */
export function showMessage(page) {
  const message = $(MESSAGE, page);
  if (!message) return;
  $(MESSAGE)?.remove();
  $("#storage").after(message);
  $("#announcer").textContent = message.textContent;
  document.dispatchEvent(new Event("message-shown"));
}

/** The markup that the server sent for a part. The part itself changes, for example when the user opens a list. */
const sent = new WeakMap($$("[data-live], [data-live=rows] > tr").map((part) => [part, part.outerHTML]));

function replace(old, fresh) {
  if (sent.get(old) === fresh.outerHTML) return old;
  sent.set(fresh, fresh.outerHTML);
  for (const each of $$("details[id]", old)) $(`#${CSS.escape(each.id)}`, fresh)?.toggleAttribute("open", each.open);
  const controls = (part) => $$("a, button, input, select, summary", part);
  const nameOf = (control) => control.ariaLabel ?? control.href ?? control.tagName;
  const focused = controls(old).find((each) => each === document.activeElement);
  old.replaceWith(fresh);
  if (focused) controls(fresh).find((each) => nameOf(each) === nameOf(focused))?.focus({ preventScroll: true });
  return fresh;
}

/** Update a table row by row. A row with `data-below` is not the server's. It never moves, so that it keeps the focus. */
function replaceRows(body, freshBody) {
  const old = new Map([...body.children].map((row) => [row.id, row]));
  const rows = [...freshBody.children].map((fresh) => {
    if (old.has(fresh.id)) return replace(old.get(fresh.id), fresh);
    sent.set(fresh, fresh.outerHTML);
    return fresh;
  });
  const own = $(":scope > [data-below]", body);
  for (const row of [...body.children]) if (row !== own && !rows.includes(row)) row.remove();
  if (own) rows.splice(rows.findIndex((row) => row.id === own.dataset.below) + 1, 0, own);
  let next = body.firstElementChild;
  for (const row of rows) {
    if (row === next || row === own) next = row.nextElementSibling;
    else body.insertBefore(row, next);
  }
}

export function update(page) {
  const storage = page?.getElementById("storage");
  if (storage && !storage.isEqualNode($("#storage"))) $("#storage").replaceWith(storage);
  for (const region of $$("[data-live]")) {
    const fresh = page?.getElementById(region.id);
    $("#stale").hidden = Boolean(fresh);
    if (fresh) (region.dataset.live === "rows" ? replaceRows : replace)(region, fresh);
  }
  document.dispatchEvent(new Event("swapped"));
}

let latest = 0;
/** Make the responses to earlier refreshes count for nothing, because they may be older than what the page shows. */
export const discardRefreshes = () => ++latest;

export async function refresh() {
  const request = discardRefreshes();
  const { page } = await load(location.href);
  if (request !== latest || $("a:active, button:active, input:active")) return; // Do not move the target of a click.
  if ($("#unavailable")) return page && !page.getElementById("unavailable") && location.reload();
  update(page);
}
