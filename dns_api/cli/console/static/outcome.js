// Ends the message about a pending change. outcome.py answers with the final message once the change is live.
import { $, $$, MESSAGE, load, showMessage } from "./page.js";

const ASK_EVERY_MS = 1000;

async function ask() {
  const pending = $(`${MESSAGE}[data-outcome]`);
  if (pending && !document.hidden) {
    const { page } = await load(`${document.body.dataset.root}/outcome?id=${pending.dataset.outcome}`);
    const final = page && $(MESSAGE, page);
    if (final && pending.isConnected) { // A later change may have brought its own message.
      final.append(...$$(".copyable", pending));
      showMessage(page);
    }
  }
  setTimeout(ask, ASK_EVERY_MS);
}
setTimeout(ask, ASK_EVERY_MS);
