// Reading what a user has typed into a form, and putting it back.
import { $$ } from "./page.js";

// Browsers write their history and session storage to disk.
const NEVER_KEPT = "[type=password], [type=file], [data-secret], [name=tsig], [name=token], [name=typed-name]";
// A `was-` field has the stored value that an edit started from. Without it, a draft would hide a conflict.
const fieldsOf = (form) =>
  $$("input[name]:not([type=hidden]), input[name^=was-], select[name], textarea[name]", form).filter((each) => !each.matches(NEVER_KEPT));
const isSwitch = (field) => field.matches("[type=checkbox], [type=radio]");
const idOf = (field) => (isSwitch(field) ? `${field.name}=${field.value}` : field.name);

export const readDraft = (form) => Object.fromEntries(fieldsOf(form).map((each) => [idOf(each), isSwitch(each) ? each.checked : each.value]));

export function writeDraft(form, draft) {
  const property = (field) => (isSwitch(field) ? "checked" : "value");
  const changed = fieldsOf(form).filter((each) => idOf(each) in draft && each[property(each)] !== draft[idOf(each)]);
  for (const field of changed) {
    field[property(field)] = draft[idOf(field)];
    field.closest("details")?.setAttribute("open", "");
  }
  // Scripts that show a field in another form, or show more fields for some values, listen for this.
  for (const field of changed) field.dispatchEvent(new Event("restored", { bubbles: true }));
  return changed.length > 0;
}
