// Lists whose lines have a syntax, such as `ns1.example.com=192.0.2.53`, shown as rows of fields.
// The form still submits the list's textarea, so the server parses it as it parses the flags of a command.
// A row that the user has not touched keeps its exact line.
const words = (text) => text.split(/[\s,]+/).filter(Boolean).join(",");
const spaced = (text = "") => text.replaceAll(",", ", ");
const cut = (text, separator) => {
  const at = text.indexOf(separator);
  return at < 0 ? [text, ""] : [text.slice(0, at), text.slice(at + 1)];
};

const LIST_TERMS = { kind: "Kind", namespace: "Namespaces", "ingress-class": "Ingress classes", gateway: "Gateways", "service-type": "Service type", "parent-kind": "Attached through" };
const LABEL_TERMS = { labels: "Labels", annotations: "Annotations", "gateway-labels": "Gateway labels" };
const MATCHES = { is: ["", ""], "starts with": ["", ".*"], "ends with": [".*", ""], contains: [".*", ".*"] };

// A list in which some words stand for more than a single value.
const withKeywords = (noun, label, placeholder, keywords) => ({
  noun,
  columns: () => [{ label: "Kind", options: { "": label, ...keywords } }, { label, placeholder, isNeeded: ([keyword]) => !keyword }],
  parse: (line) => (line in keywords ? [line, ""] : ["", line]),
  format: ([keyword, value]) => keyword || value,
});

const KINDS = {
  "name-servers": {
    noun: "name server",
    columns: () => [{ label: "Host name", placeholder: "ns1.example.com" }, { label: "IP addresses", placeholder: "192.0.2.53, 2001:db8::53" }],
    parse: (line) => cut(line, "=").map(spaced),
    // A name alone would keep the addresses that the server has.
    format: ([name, addresses], before) => (addresses || (name && before.includes("=")) ? `${name}=${words(addresses)}` : name),
  },
  "allow-transfer": {
    noun: "secondary",
    columns: () => [{ label: "Allow by", options: { "": "Address or network", "key:": "TSIG key" } }, { label: "Address or key name", placeholder: "198.51.100.53" }],
    parse: (line) => (line.startsWith("key:") ? ["key:", line.slice(4)] : ["", line]),
    format: ([prefix, value]) => value && prefix + value,
  },
  notify: {
    noun: "server to notify",
    columns: () => [{ label: "Address", placeholder: "198.51.100.53" }, { label: "TSIG key name", placeholder: "Optional" }],
    parse: (line) => cut(line, "#"),
    format: ([address, key]) => (key ? `${address}#${key}` : address),
  },
  networks: withKeywords("exclusion", "Network", "10.0.0.0/8", { private: "All private addresses", none: "Nothing" }),
  "forward-zones": withKeywords("zone", "Zone", "example.com", { all: "All zones of this view", none: "No zone" }),
  hostnames: {
    noun: "rule",
    columns: () => [
      { label: "The hostname", options: Object.fromEntries([...Object.keys(MATCHES), "matches the pattern"].map((each) => [each, each])) },
      { label: "Text", placeholder: "www.example.com" },
    ],
    parse(line) {
      const [, start = "", text, end = ""] = line.match(/^(\.\*)?((?:[\w-]|\\[.*])*)(\.\*)?$/) ?? [];
      if (text === undefined || (line && !text)) return ["matches the pattern", line];
      return [Object.keys(MATCHES).find((each) => MATCHES[each].join() === [start, end].join()), text.replaceAll("\\", "")];
    },
    format: ([match, text]) => (text && match in MATCHES ? MATCHES[match].join(text.toLowerCase().replace(/[^\w-]/g, "\\$&")) : text),
  },
  selectors: {
    noun: "selector",
    columns: (choices) => Object.entries({ ...LIST_TERMS, ...LABEL_TERMS }).map(([term, label]) =>
      term in choices ? { label, options: { "": "Any", ...Object.fromEntries(choices[term].map((each) => [each, each])) } } : { label, placeholder: "Any" }),
    parse(line) {
      const [lists, ...rest] = line.split(/(?:^|\s)(labels|annotations|gateway-labels)=/);
      const terms = Object.fromEntries(lists.split(/\s+/).map((each) => cut(each, "=")));
      for (let index = 0; index < rest.length; index += 2) terms[rest[index]] = rest[index + 1];
      return [...Object.keys(LIST_TERMS).map((each) => spaced(terms[each])), ...Object.keys(LABEL_TERMS).map((each) => terms[each] ?? "")];
    },
    format: (values) => Object.keys({ ...LIST_TERMS, ...LABEL_TERMS })
      .map((term, index) => values[index] && `${term}=${term in LIST_TERMS ? words(values[index]) : values[index]}`).filter(Boolean).join(" ") || "all",
  },
};

const element = (tag, properties, ...children) => {
  const created = Object.assign(document.createElement(tag), properties);
  created.append(...children);
  return created;
};

function buildControl({ options, placeholder = "" }, value) {
  if (!options) return element("input", { value, placeholder, spellcheck: false, autocapitalize: "off", autocomplete: "off" });
  const offered = value in options ? options : { ...options, [value]: value };
  return element("select", {}, ...Object.entries(offered).map(([each, label]) => new Option(label, each, false, each === value)));
}

function enhance(group) {
  const [kind, area] = [KINDS[group.dataset.rows], group.querySelector("textarea")];
  const columns = kind.columns(JSON.parse(group.dataset.choices ?? "{}"));
  const isLocked = area.matches(":disabled");
  const list = element("div", { className: "entries" });
  const add = element("button", { type: "button", className: "small" }, `Add a ${kind.noun}`.replace(" a e", " an e"));
  const lines = new Map();
  let written;

  function write() {
    area.value = written = [...list.children].map((row) => lines.get(row)).filter(Boolean).join("\n");
    area.dispatchEvent(new Event("input", { bubbles: true }));
  }

  function addRow(line) {
    const controls = kind.parse(line).map((value, index) => buildControl(columns[index], value));
    const labels = controls.map((control, index) => element("label", {}, element("span", {}, columns[index].label), control));
    const row = element("div", { className: "entry" }, element("div", { className: "grow" }, ...labels));
    const read = () => controls.map((each) => each.value.trim());
    const showNeeded = () => columns.forEach(({ isNeeded }, index) => (labels[index].hidden = isNeeded?.(read()) === false));
    lines.set(row, line || kind.format(read(), line));
    row.addEventListener("input", () => (lines.set(row, kind.format(read(), line)), showNeeded(), write()));
    const remove = element("button", { type: "button", className: "quiet", ariaLabel: `Remove this ${kind.noun}` }, "Remove");
    remove.addEventListener("click", () => (row.remove(), write(), add.focus()));
    if (!isLocked) row.append(remove);
    list.append(row);
    showNeeded();
    return controls[0];
  }

  function read() {
    if (area.value === written) return;
    written = area.value;
    list.replaceChildren();
    for (const line of written.split("\n")) if (line.trim()) addRow(line.trim());
  }

  add.addEventListener("click", () => (addRow("").focus(), write()));
  // The browser and console.js restore the textarea after Back.
  for (const type of ["input", "restored"]) area.addEventListener(type, read);
  addEventListener("pageshow", () => setTimeout(read));
  area.hidden = true;
  area.after(list);
  if (!isLocked) group.append(add);
  read();
  if (area.ariaInvalid) (list.querySelector("input, select") ?? add).focus();
}

const enhanceAll = () => document.querySelectorAll("[data-rows]:has(textarea:not([hidden]))").forEach(enhance);
document.addEventListener("swapped", enhanceAll);
enhanceAll();
