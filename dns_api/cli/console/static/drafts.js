// Reading what a user has typed into a form, putting it back, and marking the fields that were put back.
import { $, $$, element } from "./page.js";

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

/** Such a field does not show what is stored, and the next Save would publish it. */
function mark(field) {
  field.closest("details")?.setAttribute("open", "");
  const box = field.closest(".field");
  if (!box || $(".restored", box)) return;
  const note = element("small", { class: "restored warn", id: `${idOf(field)}-restored` }, "Restored, not saved yet");
  (field.closest("label")?.querySelector("span") ?? box).append(note);
  field.setAttribute("aria-describedby", `${note.id} ${field.getAttribute("aria-describedby") ?? ""}`);
}

/** Mark the user's input in a form that the server has sent back with it. */
export function markInput(form) {
  const draft = readDraft(form);
  const hasInput = (field) =>
    `was-${field.name}` in draft ? !isUntouched(form, field.name, draft) : field.value && !isSwitch(field) && !field.matches("select, [readonly]");
  fieldsOf(form).filter(hasInput).forEach(mark);
}

/** Return whether the form that `button` submits will come back with input that the user has not just typed. */
export const willRestore = (form, button) => button?.name === "back" || Boolean($(".restored", form));

export function writeDraft(form, draft) {
  const property = (field) => (isSwitch(field) ? "checked" : "value");
  const kept = fieldsOf(form).filter((each) => idOf(each) in draft && !isUntouched(form, each.name.replace(/^was-/, ""), draft));
  const changed = kept.filter((each) => each[property(each)] !== draft[idOf(each)]);
  for (const field of changed) {
    field[property(field)] = draft[idOf(field)];
    mark(field);
  }
  // Scripts that show a field in another form, or show more fields for some values, listen for this.
  for (const field of changed) field.dispatchEvent(new Event("restored", { bubbles: true }));
  return changed.length > 0;
}
