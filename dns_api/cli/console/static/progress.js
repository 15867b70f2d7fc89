// The progress of a form that takes long to submit. See progress.py.
import { $, element } from "./page.js";

const INTERVAL_MS = 400;

/** Mark a form as busy, and show its progress below `button` until the returned function is called. */
export function startProgress(form, button) {
  const job = crypto.getRandomValues(new Uint32Array(2)).join("-");
  const field = element("input", { type: "hidden", name: "job", value: job });
  const [bar, text] = [element("progress", { "aria-labelledby": "progress-text" }), element("span", { id: "progress-text" }, "Checking the change…")];
  const box = element("div", { id: "progress", class: "row" }, bar, text);
  form.append(field);
  form.ariaBusy = "true";

  async function poll() {
    const report = await fetch(`${document.body.dataset.root}/progress?job=${job}`).then((each) => each.json()).catch(() => ({}));
    if (!field.isConnected) return;
    if (!box.isConnected) (button?.closest("form > *") ?? form).after(box);
    if (report.total) {
      Object.assign(bar, { max: report.total, value: report.done });
      text.textContent = `${report.done.toLocaleString()} of ${report.total.toLocaleString()} ${report.description}`;
    }
    setTimeout(poll, INTERVAL_MS);
  }
  if (document.body.dataset.root) setTimeout(() => field.isConnected && poll(), INTERVAL_MS);
  return () => {
    for (const each of [field, box]) each.remove();
    form.removeAttribute("aria-busy");
  };
}

export const isBusy = () => Boolean($("form[aria-busy]"));
