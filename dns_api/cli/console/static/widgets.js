// Copy, Download and local times, for the macros in ui.html. They also work in parts that a refresh has replaced.
const CONFIRMATION_MS = 1500;

async function copy(text) {
  try {
    await navigator.clipboard.writeText(text);
  } catch {
    // Browsers offer the clipboard API only over HTTPS and on loopback.
    const [focused, area] = [document.activeElement, document.createElement("textarea")];
    Object.assign(area, { value: text, className: "visually-hidden" });
    focused.after(area);
    area.select();
    const isCopied = document.execCommand("copy");
    area.remove();
    focused.focus();
    return isCopied;
  }
  return true;
}

function save(text, name) {
  const file = new Blob([text.endsWith("\n") ? text : `${text}\n`], { type: "application/octet-stream" });
  Object.assign(document.createElement("a"), { href: URL.createObjectURL(file), download: name }).click();
}

addEventListener("click", async ({ target }) => {
  const button = target.closest("[data-copy], [data-save]");
  if (!button) return;
  if ("save" in button.dataset) return save(button.dataset.save, button.dataset.file);
  const result = (await copy(button.dataset.copy)) ? "Copied" : "Not copied";
  document.getElementById("announcer").textContent = result;
  relabel(button, result);
  setTimeout(relabel, CONFIRMATION_MS, button, "Copy");
});

/** Voice control finds a button by the text that it shows, so the accessible name must begin with that text. */
function relabel(button, text) {
  button.ariaLabel = button.ariaLabel.replace(button.textContent, text);
  button.textContent = text;
}

const FORMAT = new Intl.DateTimeFormat(undefined, {
  year: "numeric", month: "short", day: "numeric", hour: "numeric", minute: "2-digit", timeZoneName: "short",
});

/** Show the times below `root` in the browser's time zone. A refresh calls it before it compares two regions. */
export function localizeTimes(root) {
  for (const time of root.querySelectorAll("time[datetime]:not([title])")) {
    const date = new Date(time.dateTime);
    time.title = time.textContent;
    if (!Number.isNaN(date.getTime())) time.textContent = FORMAT.format(date);
  }
}
localizeTimes(document);
new MutationObserver(() => localizeTimes(document)).observe(document.body, { childList: true, subtree: true });
