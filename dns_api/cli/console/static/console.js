// Optional enhancements. Every page also works without JavaScript.
const $ = (selector) => document.querySelector(selector);
const REFRESH_MS = 2000;

// Unlike cookies, local storage is private to this port, so it can remember the session's path.
if (document.body.dataset.root) localStorage.root = document.body.dataset.root;
else if (localStorage.root) {
  const root = localStorage.root;
  delete localStorage.root;
  if (location.pathname === "/" && !location.search) location.replace(`${root}/`);
}

let latest = 0;
async function refresh() {
  const request = ++latest;
  const text = await fetch(location.href).then((response) => response.text()).catch(() => "");
  if (request !== latest || $("a:active, button:active")) return; // Do not move the target of a click.
  const page = new DOMParser().parseFromString(text, "text/html");
  if ($("#unavailable")) return text && !page.getElementById("unavailable") && location.reload();
  const storage = page.getElementById("storage");
  if (storage && !storage.isEqualNode($("#storage"))) $("#storage").replaceWith(storage);
  for (const region of document.querySelectorAll("[data-live]")) {
    const fresh = page.getElementById(region.id);
    $("#stale").hidden = Boolean(fresh);
    for (const each of region.querySelectorAll("details[id]")) page.getElementById(each.id)?.toggleAttribute("open", each.open);
    if (!fresh || fresh.isEqualNode(region)) continue;
    const hadFocusOnSummary = region.querySelector("summary:focus");
    const focused = region.querySelector("a:focus")?.href;
    const checked = new Set([...region.querySelectorAll("input:checked")].map((box) => box.name));
    for (const box of fresh.querySelectorAll("[type=checkbox]")) box.checked = checked.has(box.name);
    region.replaceWith(fresh);
    [...fresh.querySelectorAll("a")].find((link) => link.href === focused)?.focus();
    if (hadFocusOnSummary) fresh.querySelector("summary")?.focus();
  }
  showSelection();
}

function showSelection(event) {
  if (!$("#selection")) return;
  const all = $("[name=all]");
  const boxes = [...document.querySelectorAll("[name^='select:']")];
  if (event?.target === all) for (const box of boxes) box.checked = all.checked;
  else if (all && boxes.some((box) => !box.checked)) all.checked = false;
  const count = all?.checked ? Number(all.dataset.count) : boxes.filter((box) => box.checked).length;
  $("#selection").hidden = !count;
  if ($("#selected").textContent !== `${count} selected`) $("#selected").textContent = `${count} selected`;
}
addEventListener("change", showSelection);
addEventListener("pageshow", showSelection);
showSelection();

async function poll() {
  if (!document.hidden) await refresh();
  setTimeout(poll, REFRESH_MS);
}
if ($("[data-live]")) setTimeout(poll, REFRESH_MS / 4);

let debounce;
$("#search")?.addEventListener("input", (event) => {
  history.replaceState(null, "", `?${new URLSearchParams(new FormData(event.currentTarget))}`);
  clearTimeout(debounce);
  debounce = setTimeout(refresh, 150);
});

const examples = $("[data-examples]")?.dataset.examples;
if (examples) {
  const show = () => ($("#values").placeholder = JSON.parse(examples)[$("#type").value] ?? "");
  $("#type").addEventListener("change", show);
  show();
}

const proxy = $("#proxy");
if (proxy) {
  const ttl = $("#ttl");
  let typedTtl = ttl.value;
  // The switch applies only to some types. A disabled switch is not submitted.
  const show = () => (proxy.hidden = $("#proxied").disabled = !proxy.dataset.types.split(" ").includes($("#type").value));
  $("#type").addEventListener("change", show);
  ttl.addEventListener("input", () => (typedTtl = ttl.value));
  $("#proxied").addEventListener("change", ({ target }) => (ttl.value = target.checked ? "auto" : typedTtl));
  show();
}

const chooser = $("#file");
if (chooser) {
  const [text, content] = [$("#text"), $("[name=file]")];
  const setContent = (encoded) => ((content.value = encoded), (text.required = !encoded), chooser.setCustomValidity(""));
  text.addEventListener("input", () => ((chooser.value = ""), setContent("")));
  chooser.addEventListener("change", () => {
    const [file] = chooser.files;
    setContent("");
    if (!file) return;
    text.value = "";
    const refuse = (message) => (chooser.setCustomValidity(message), chooser.reportValidity());
    if (file.size > chooser.dataset.maxBytes) return refuse("The file is too large. To import it, run dns-api zone import.");
    if (!file.size) return refuse("The file is empty.");
    // The server decodes the bytes as the command does. A browser would replace those that are not UTF-8.
    const reader = new FileReader();
    reader.addEventListener("error", () => refuse("The file cannot be read."));
    reader.addEventListener("load", () => {
      if (chooser.files[0] === file) setContent(reader.result.split(",").pop().replaceAll("+", "-").replaceAll("/", "_"));
    });
    reader.readAsDataURL(file);
  });
}
$("[aria-invalid]")?.focus();

addEventListener("submit", (event) => {
  if (event.target.ariaBusy) event.preventDefault();
  else if (event.target.method === "post" && !event.submitter?.matches("[data-download]")) event.target.ariaBusy = "true";
});
addEventListener("pageshow", () => $("[aria-busy]")?.removeAttribute("aria-busy"));
