// The import form: reading the chosen file, numbering the pasted lines, and going to the line of an error.
import { $, element } from "./page.js";

const [chooser, text, content] = [$("#file"), $("#text"), $("[name=file]")];
const setContent = (encoded) => ((content.value = encoded), (text.required = !encoded), chooser.setCustomValidity(""));

function readFile() {
  const [file] = chooser.files;
  setContent("");
  if (!file) return;
  text.value = "";
  showNumbers();
  const refuse = (message) => (chooser.setCustomValidity(message), chooser.reportValidity());
  if (file.size > chooser.dataset.maxBytes) return refuse("The file is too large. To import it, run dns-api zone import.");
  if (!file.size) return refuse("The file is empty.");
  // The server decodes the bytes as the command does. A browser would replace those that are not UTF-8.
  const reader = new FileReader();
  reader.addEventListener("error", () => refuse("The file cannot be read."));
  reader.addEventListener("load", () => {
    if (chooser.files[0] === file) setContent(reader.result.split(",").pop().replaceAll("+", "-").replaceAll("/", "_"));
  });
  reader.readAsDataURL(file);
}
chooser.addEventListener("change", readFile);
addEventListener("pageshow", () => chooser.files.length && readFile()); // Back restores the choice, but not its content.
text.addEventListener("input", () => ((chooser.value = ""), setContent("")));

const numbers = element("pre", { "aria-hidden": "true" });
const box = element("div", { class: "numbered" }, numbers);
const hadFocus = text === document.activeElement;
text.before(box);
box.append(text);
text.wrap = "off";
if (hadFocus) text.focus();

function showNumbers() {
  numbers.textContent = `${text.value.split("\n").map((_, index) => index + 1).join("\n")}\n\n\n`;
  numbers.scrollTop = text.scrollTop;
}
for (const type of ["input", "restored"]) text.addEventListener(type, showNumbers);
text.addEventListener("scroll", () => (numbers.scrollTop = text.scrollTop));
showNumbers();

addEventListener("click", (event) => {
  const number = Number(event.target.dataset.line);
  if (!number) return;
  event.preventDefault();
  const lines = text.value.split("\n");
  const start = lines.slice(0, number - 1).reduce((sum, line) => sum + line.length + 1, 0);
  text.focus();
  text.setSelectionRange(start, start + (lines[number - 1]?.length ?? 0));
  text.scrollTop = (number - 3) * parseFloat(getComputedStyle(text).lineHeight);
});
