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
    // Escape sequences are shown as they are stored, so only bare quotes need one.
    format: ([flags, tag, value]) => `${flags} ${tag} "${value.replace(/\\.|"/g, (text) => (text === '"' ? '\\"' : text))}"`,
  },
};

function addValueFields(area, type) {
  const editor = element("div", { id: "value-fields", role: "group", "aria-label": "Values" });

  function save() {
    const format = TYPES[type.value].format ?? ((values) => values.join(" "));
    const rows = $$(".row", editor).map((row) => $$("input", row));
    const filled = rows.filter((inputs) => inputs.at(-1).value.trim());
    area.value = filled.map((inputs) => format(inputs.map((input) => input.value.trim()))).join("\n");
  }

  function buildRow(fields, values) {
    const labels = fields.map(([label, attributes], index) => {
      const input = element("input", { ...attributes, required: "", spellcheck: "false", autocapitalize: "off", "aria-describedby": "values-hint" });
      if (values) input.value = values[index];
      return element("label", { class: index === fields.length - 1 ? "grow" : "short" }, label, input);
    });
    const remove = element("button", { type: "button", class: "quiet" }, "Remove");
    const row = element("div", { class: "row" }, ...labels, remove);
    remove.addEventListener("click", () => {
      row.remove();
      editor.dispatchEvent(new Event("input", { bubbles: true }));
      editor.lastChild.focus();
    });
    return row;
  }

  function render() {
    const known = TYPES[type.value];
    const lines = area.value.split("\n").map((line) => line.trim()).filter(Boolean);
    const parsed = lines.map((line) => line.match(known?.pattern)?.slice(1));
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
  editor.addEventListener("input", save);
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
  followProxySwitch(form);
  render();
}
enhanceRecordForm($(".record-form"));
