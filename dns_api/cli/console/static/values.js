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

const area = document.querySelector("#values");
const type = document.querySelector("#type");
const editor = element("div", { id: "value-fields", role: "group", "aria-label": "Values" });

function element(tag, attributes, ...children) {
  const node = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) node.setAttribute(name, value);
  node.append(...children);
  return node;
}

function save() {
  const format = TYPES[type.value].format ?? ((values) => values.join(" "));
  const rows = [...editor.querySelectorAll(".row")].map((row) => [...row.querySelectorAll("input")]);
  const filled = rows.filter((inputs) => inputs.at(-1).value.trim());
  area.value = filled.map((inputs) => format(inputs.map((input) => input.value.trim()))).join("\n");
}

function buildRow(fields, values) {
  const labels = fields.map(([label, attributes], index) => {
    const input = element("input", { ...attributes, required: "", spellcheck: "false", "aria-describedby": "values-hint" });
    if (values) input.value = values[index];
    return element("label", { class: index === fields.length - 1 ? "grow" : "short" }, label, input);
  });
  const remove = element("button", { type: "button", class: "quiet" }, "Remove");
  const row = element("div", { class: "row" }, ...labels, remove);
  remove.addEventListener("click", () => {
    row.remove();
    save();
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
  const hint = document.querySelector("#values-hint");
  hint.hidden = useFields && !hint.classList.contains("error");
  editor.replaceChildren();
  if (!useFields) return;
  const add = element("button", { type: "button" }, "Add another value");
  add.addEventListener("click", () => {
    add.before(buildRow(known.fields));
    add.previousSibling.querySelector("input").focus();
  });
  editor.append(...(parsed.length ? parsed : [null]).map((values) => buildRow(known.fields, values)), add);
}

const tags = ["issue", "issuewild", "iodef"].map((value) => element("option", { value }));
area.after(editor, element("datalist", { id: "caa-tags" }, ...tags));
editor.addEventListener("input", save);
type.addEventListener("change", render);
render();
