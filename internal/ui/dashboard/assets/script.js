"use strict";

// The page is out of date if the program has not answered for this long, in milliseconds.
const answerTime = 5000;
const isLive = "live" in document.body.dataset;

// keyOf identifies an element among its siblings from one update to the next.
const keyOf = (node) => node.nodeName + ":" + (node.id || node.dataset?.key || "");

// morph makes an element's content equal to that of another. It keeps the elements that remain, and with them the
// focus, the selection, and open details.
function morph(element, wanted) {
  const reusable = new Map();
  for (const child of element.childNodes) {
    const key = keyOf(child);
    if (!reusable.has(key)) reusable.set(key, []);
    reusable.get(key).push(child);
  }
  for (const list of reusable.values()) list.reverse();

  const children = [...wanted.childNodes].map((child) => {
    const old = reusable.get(keyOf(child))?.pop();
    if (old) update(old, child);
    return old ?? child;
  });
  for (const unused of [...reusable.values()].flat()) unused.remove();

  let next = element.firstChild;
  for (const child of children) {
    if (child === next) next = next.nextSibling;
    else element.insertBefore(child, next);
  }
}

function update(node, wanted) {
  if (node.isEqualNode(wanted)) return;
  if (node.nodeType !== Node.ELEMENT_NODE) {
    node.nodeValue = wanted.nodeValue;
    return;
  }
  for (const name of node.getAttributeNames()) {
    if (!wanted.hasAttribute(name) && name !== "open") node.removeAttribute(name);
  }
  for (const { name, value } of wanted.attributes) {
    if (node.getAttribute(name) !== value) node.setAttribute(name, value);
  }
  if (node.nodeName !== "TIME") morph(node, wanted); // showAges writes the text of a time
}

function showAges() {
  const format = new Intl.RelativeTimeFormat("en", { style: "short" });
  for (const time of document.querySelectorAll("time")) {
    const seconds = (Date.parse(time.dateTime) - Date.now()) / 1000;
    const units = [["day", 86400], ["hour", 3600], ["minute", 60]];
    const [unit, length] = units.find(([, length]) => Math.abs(seconds) >= 2 * length) ?? ["second", 1];
    const text = format.format(Math.trunc(seconds / length), unit);
    if (time.textContent !== text) time.textContent = text;
  }
}

// showVerdict copies the verdict to the title of the tab, and announces its changes to screen readers.
function showVerdict() {
  const offline = document.body.classList.contains("offline");
  const verdict = document.querySelector(offline ? "#offline h1" : "#verdict h1").textContent;
  if (document.title === verdict) return;
  document.title = verdict;
  document.getElementById("announcement").textContent = verdict;
}

let lastAnswer = Date.now();

function setOffline(offline) {
  document.body.classList.toggle("offline", offline);
  document.getElementById("last-answer").textContent = new Date(lastAnswer).toLocaleString();
  showVerdict();
}

async function fetchParts() {
  const known = [...document.querySelectorAll("[data-version]")].map((part) => ["known", part.dataset.version]);
  const response = await fetch("parts?" + new URLSearchParams(known), { signal: AbortSignal.timeout(60000) });
  if (!response.ok) throw new Error(response.statusText);

  for (const part of Object.values(await response.json())) {
    const parsed = document.createElement("template");
    parsed.innerHTML = part.html;
    const element = document.getElementById(part.id);
    morph(element, parsed.content);
    element.dataset.version = part.version;
  }
}

async function poll() {
  const started = Date.now();
  const overdue = setTimeout(() => setOffline(true), answerTime);
  try {
    await fetchParts();
    lastAnswer = Date.now();
    setOffline(false);
  } catch {
    setOffline(true);
  }
  clearTimeout(overdue);
  showAges();
  setTimeout(poll, Math.min(1000 + 4 * (Date.now() - started), 3000)); // a large page is requested less often
}

// checkAge covers the time in which no timer ran, because the tab was hidden or the computer was asleep.
function checkAge() {
  if (!document.hidden && Date.now() - lastAnswer > 2 * answerTime) setOffline(true);
  showAges();
}

document.addEventListener("click", async (event) => {
  const button = event.target.closest(".copy");
  if (!button) return;
  const command = button.previousElementSibling;
  getSelection().selectAllChildren(command); // if the browser denies the clipboard, the user can still copy this
  await navigator.clipboard.writeText(command.textContent);
  button.classList.add("copied");
  setTimeout(() => button.classList.remove("copied"), 1500);
});

// Each pool is one stop for the Tab key, and the arrow keys move within it.
document.addEventListener("keydown", (event) => {
  const tile = event.target.closest(".tile");
  if (!tile) return;
  const tiles = [...tile.parentElement.children];
  const columns = getComputedStyle(tile.parentElement).gridTemplateColumns.split(" ").length;
  const at = tiles.indexOf(tile);
  const target = {
    ArrowLeft: at - 1, ArrowRight: at + 1, ArrowUp: at - columns, ArrowDown: at + columns,
    Home: 0, End: tiles.length - 1,
  }[event.key];
  if (target === undefined) return;
  event.preventDefault();
  tiles[target]?.focus();
});

// findHost returns the details of the host with a name or address that equals the text, or else contains it.
function findHost(text) {
  const hosts = [...document.querySelectorAll(".host")];
  const terms = (host) => [host.id.slice("host-".length), ...host.dataset.addresses.toLowerCase().split(" ")];
  return hosts.find((host) => terms(host).includes(text)) ??
    hosts.find((host) => terms(host)[0].includes(text)) ??
    hosts.find((host) => terms(host).some((term) => term.includes(text)));
}

const find = document.getElementById("find");
const findInput = find.querySelector("input");
find.hidden = false;
findInput.addEventListener("input", () => findInput.setCustomValidity(""));
find.addEventListener("submit", (event) => {
  event.preventDefault();
  const text = findInput.value.trim().toLowerCase();
  if (!text) return;
  const host = findHost(text);
  if (!host) {
    findInput.setCustomValidity("No host has this name or address.");
    findInput.reportValidity();
    return;
  }
  host.showPopover();
  host.focus(); // in the search box, Escape would clear the text instead of closing the details
});

showVerdict();
if (isLive) {
  document.addEventListener("visibilitychange", checkAge);
  setInterval(checkAge, 1000);
  showAges();
  poll();
}
