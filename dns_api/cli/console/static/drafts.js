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

/** A field that the user has not edited must show what is stored now, because someone else may have changed it since. */
function isUntouched(form, name, draft) {
  const [field, was] = [fieldsOf(form).find((each) => each.name === name), draft[`was-${name}`]];
  if (!field || was === undefined) return false;
  return draft[idOf(field)] === (isSwitch(field) ? was === field.value : was);
}

export function writeDraft(form, draft) {
  const property = (field) => (isSwitch(field) ? "checked" : "value");
  const kept = fieldsOf(form).filter((each) => idOf(each) in draft && !isUntouched(form, each.name.replace(/^was-/, ""), draft));
  const changed = kept.filter((each) => each[property(each)] !== draft[idOf(each)]);
  for (const field of changed) {
    field[property(field)] = draft[idOf(field)];
    field.closest("details")?.setAttribute("open", "");
  }
  // Scripts that show a field in another form, or show more fields for some values, listen for this.
  for (const field of changed) field.dispatchEvent(new Event("restored", { bubbles: true }));
  return changed.length > 0;
}
