// The record form, on its own page or inside the table.
import { $, $$, element, load } from "./page.js";

const DESCRIBE_DELAY_MS = 200;
// Separate fields for the record types that have several. They edit the text area, which is what the form submits.
const NUMBER = { type: "number", min: 0, max: 65535 };
const words = (count) => new RegExp(`^${Array(count).fill("(\\S+)").join("\\s+")}$`);
const TYPES = {
  MX: {
    pattern: words(2),
    fields: [["Priority", { ...NUMBER, value: 10 }], ["Mail server", { placeholder: "mail.example.com" }]],
  },
  SRV: {
    pattern: words(4),
    fields: [
      ["Priority", { ...NUMBER, value: 0 }],
      ["Weight", { ...NUMBER, value: 0 }],
      ["Port", { ...NUMBER, placeholder: 443 }],
      ["Target", { placeholder: "host.example.com" }],
    ],
  },
  CAA: {
    pattern: /^(\d+)\s+(\S+)\s+"?(.*?)"?$/,
    fields: [
      ["Flags", { ...NUMBER, max: 255, value: 0 }],
      ["Tag", { value: "issue", list: "caa-tags" }],
      ["Value", { placeholder: "letsencrypt.org" }],
    ],
    // An empty value forbids all issuers, so the field takes one only if it is stored, or is entered as "".
    mayBeEmpty: true,
    // Escape sequences are shown as they are stored, so only bare quotes need one.
    format: ([flags, tag, value]) => `${flags} ${tag} "${value.replace(/\\.|"/g, (text) => (text === '"' ? '\\"' : text))}"`,
  },
};

// A line of a zone file, with the further lines in its parentheses.
const WHOLE_RECORD = /^([^\s"(;]+)\s+(?:(\d+)\s+)?IN\s+([A-Z]+)\s+(\S[^]*)$/;

/** Return the fields of each line, or undefined for a line that does not fit them. */
function parseLines(text, { pattern, fields }) {
  const lines = text.split("\n").map((line) => line.trim()).filter(Boolean);
  const fits = (values) => values?.every((value, index) => fields[index][1].type !== "number" || /^\d+$/.test(value));
  return lines.map((line) => line.match(pattern)?.slice(1)).map((values) => (fits(values) ? values : undefined));
}

function addValueFields(area, type) {
  const editor = element("div", { id: "value-fields", role: "group", "aria-label": "Values" });

  function save() {
    const format = TYPES[type.value].format ?? ((values) => values.join(" "));
    const rows = $$(".row", editor).map((row) => $$("input", row));
    const filled = rows.filter((inputs) => inputs.at(-1).value.trim() || !inputs.at(-1).required);
    area.value = filled.map((inputs) => format(inputs.map((input) => input.value.trim()))).join("\n");
  }

  function fillRow(row, values) {
    const inputs = $$("input", row);
    inputs.forEach((input, index) => (input.value = values[index]));
    inputs.at(-1).required = values.at(-1) !== "";
  }

  /** Spread whole values, such as `10 mail.example.com`, over the fields and further rows. Return whether `text` has such. */
  function spread(input, text) {
    const [known, row] = [TYPES[type.value], input.closest(".row")];
    const inputs = $$("input", row);
    const isQuoted = known.mayBeEmpty && input === inputs.at(-1) && /^".*"$/.test(text.trim());
    const parsed = isQuoted ? [[...inputs.slice(0, -1).map((each) => each.value), text.trim().slice(1, -1)]] : parseLines(text, known);
    if (!parsed.length || !parsed.every(Boolean)) return false;
    fillRow(row, parsed[0]);
    row.after(...parsed.slice(1).map((values) => buildRow(known.fields, values)));
    editor.dispatchEvent(new Event("input", { bubbles: true }));
    return true;
  }

  function buildRow(fields, values) {
    const labels = fields.map(([label, attributes], index) => {
      const input = element("input", { ...attributes, required: "", spellcheck: "false", autocapitalize: "off", "aria-describedby": "values-hint" });
      return element("label", { class: index === fields.length - 1 ? "grow" : "short" }, label, input);
    });
    const remove = element("button", { type: "button", class: "quiet" }, "Remove");
    const row = element("div", { class: "row" }, ...labels, remove);
    if (values) fillRow(row, values);
    remove.addEventListener("click", () => {
      row.remove();
      editor.dispatchEvent(new Event("input", { bubbles: true }));
      editor.lastChild.focus();
    });
    return row;
  }

  function render() {
    const known = TYPES[type.value];
    const parsed = known ? parseLines(area.value, known) : [];
    // Text that does not fit the fields stays in the text area, so that nothing is lost.
    const useFields = Boolean(known) && parsed.every(Boolean);
    area.hidden = useFields;
    area.required = !useFields;
    const hint = $("#values-hint", area.form);
    hint.hidden = useFields && !hint.classList.contains("error");
    editor.replaceChildren();
    if (!useFields) return;
    const add = element("button", { type: "button" }, "Add another value");
    add.addEventListener("click", () => {
      add.before(buildRow(known.fields));
      $("input", add.previousSibling).focus();
    });
    editor.append(...(parsed.length ? parsed : [null]).map((values) => buildRow(known.fields, values)), add);
  }

  const tags = ["issue", "issuewild", "iodef"].map((value) => element("option", { value }));
  area.after(editor, element("datalist", { id: "caa-tags" }, ...tags));
  editor.addEventListener("input", ({ target }) => {
    if (target.value) target.required = true; // Clearing the field again must not forbid all issuers.
    save();
  });
  // A field for a number would drop the pasted letters, and any field would join the pasted lines.
  editor.addEventListener("paste", (event) => spread(event.target, event.clipboardData.getData("text")) && event.preventDefault());
  editor.addEventListener("change", ({ target }) => spread(target, target.value));
  return render;
}

/** Show only what applies to the chosen type. A switch that is disabled is not submitted. */
function showFieldsOfType(form) {
  const type = $("#type", form).value;
  $("#values", form).placeholder = JSON.parse($("[data-examples]", form).dataset.examples)[type] ?? "";
  for (const part of $$("[data-types]", form)) part.hidden = !part.dataset.types.split(" ").includes(type) && !part.open;
  if ($("#proxy", form)) $("#proxied", form).disabled = $("#proxy", form).hidden;
}

function followProxySwitch(form) {
  const ttl = $("#ttl", form);
  let typedTtl = ttl.value;
  ttl.addEventListener("input", () => (typedTtl = ttl.value));
  $("#proxied", form)?.addEventListener("change", ({ target }) => (ttl.value = target.checked ? "auto" : typedTtl));
}

/** Return a function that asks the server what the form would publish, so that names are resolved by one rule. */
function describer(form) {
  let timer;
  return () => {
    clearTimeout(timer);
    const own = (timer = setTimeout(async () => {
      const { page } = await load(form.getAttribute("action"), new URLSearchParams([...new FormData(form), ["back", ""]]));
      const [shown, fresh] = [$("#publishes", form), page?.getElementById("publishes")];
      if (fresh && own === timer && !fresh.isEqualNode(shown)) shown.replaceChildren(...fresh.childNodes);
    }, DESCRIBE_DELAY_MS));
  };
}

/** Fill a new record's form from one pasted line of a zone file, such as the file that a DKIM key generator writes. */
function pasteRecord(form, text) {
  const [, name, ttl, type, value] = text.trim().match(WHOLE_RECORD) ?? [];
  const isKnown = [...($("#type", form).options ?? [])].some((option) => option.value === type);
  const isNew = !$("[name=key], [name=override]", form) && !$("#values", form).value;
  if (!isKnown || !isNew || /\n\S*\s+(\d+\s+)?IN\s/.test(value)) return false;
  $("#name", form).value ||= name;
  $("#ttl", form).value ||= ttl ?? "";
  $("#type", form).value = type;
  $("#values", form).value = value;
  return true;
}

export function enhanceRecordForm(form) {
  if (!form) return;
  const [area, type] = [$("#values", form), $("#type", form)];
  const [renderValues, describe] = [addValueFields(area, type), describer(form)];
  const render = () => (renderValues(), showFieldsOfType(form));
  type.addEventListener("change", render);
  form.addEventListener("restored", () => (render(), describe()));
  form.addEventListener("input", ({ target }) => target.closest("#name, #type, #values, #value-fields") && describe());
  form.addEventListener("input", ({ target }) => {
    const field = target.closest(".field");
    if (!field || !$(".error", field)) return;
    $("[aria-invalid]", field)?.removeAttribute("aria-invalid");
    $(".error", field).style.visibility = "hidden"; // It keeps its space, so that no button moves under the pointer.
  });
  form.addEventListener("click", ({ target }) => {
    const choice = target.closest("[data-values]");
    if (!choice) return;
    area.value = choice.dataset.values;
    render();
    area.dispatchEvent(new Event("input", { bubbles: true }));
    $("button.primary", form).focus();
  });
  form.addEventListener("paste", (event) => {
    if (!event.target.closest("#name, #values, #value-fields") || event.defaultPrevented) return;
    if (!pasteRecord(form, event.clipboardData.getData("text"))) return;
    event.preventDefault();
    render();
    area.dispatchEvent(new Event("input", { bubbles: true }));
  });
  followProxySwitch(form);
  render();
}
enhanceRecordForm($(".record-form"));
