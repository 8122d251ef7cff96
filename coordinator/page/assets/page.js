// Keeps a view up to date, and submits its actions without leaving it. The page also works without this script.

/** A peer answers at least every two seconds. After this silence, the page says that its data is old. */
const OLD_AFTER_MS = 5000;
/** After this silence the connection is opened again, because a network can lose it without closing it. */
const RECONNECT_AFTER_MS = 15000;
/** A success is shown for this long, so that it does not stand above later news. */
const DONE_FOR_MS = 20000;
const NO_ANSWER = "No answer from the server of this page. The action may or may not have been done.";

const main = /** @type {HTMLElement} */ (document.getElementById("main"));
const age = /** @type {HTMLElement} */ (document.getElementById("age"));
const cluster = /** @type {HTMLElement} */ (document.getElementById("cluster"));
const outcome = /** @type {HTMLElement} */ (document.getElementById("outcome"));

/** @type {EventSource | undefined} */
let source;
let heardAt = Date.now();
let connectedAt = 0;
let problem = "";
let doneAt = 0;
/** @type {Set<HTMLFormElement>} */
const submitting = new Set();

/**
 * Replaces a part of the view, but not what a person has opened, typed or focused.
 * @param {string} html
 */
function replacePart(html) {
  const part = document.getElementById(html.match(/^<div id="([^"]+)"/)?.[1] ?? "");
  if (!part) {
    // This is the page of an error, which has passed.
    source?.close();
    location.replace(main.dataset.self ?? "./");
    return;
  }
  Idiomorph.morph(part, html, {
    callbacks: {
      beforeNodeMorphed: (old, fresh) => !(isKept(old) && isKept(fresh)),
      beforeAttributeUpdated: (name) => name !== "open",
    },
  });
  const names = main.querySelector("[data-title]");
  document.title = names?.getAttribute("data-title") ?? document.title;
  cluster.textContent = names?.getAttribute("data-cluster") ?? "";
}

/** @param {Node} node */
function isKept(node) {
  return node instanceof Element && node.hasAttribute("data-keep");
}

/** A hidden tab holds no connection, because a browser allows only six to one server. */
function connect() {
  source?.close();
  source = undefined;
  if (document.hidden || !main.dataset.live) return;
  connectedAt = Date.now();
  source = new EventSource(main.dataset.live);
  source.addEventListener("part", (event) => {
    try {
      replacePart(event.data);
    } catch {
      // Later beats must not call the view live.
      source?.close();
      problem = "This browser can't update the view. Reload the page.";
    }
  });
  source.addEventListener("beat", () => {
    heardAt = Date.now();
    problem = "";
    showAge();
  });
  source.addEventListener("lost", (event) => {
    problem = event.data;
  });
  source.addEventListener("error", () => {
    problem = "The server of this page does not answer, or no longer admits this browser.";
  });
}

function showAge() {
  const isOld = Date.now() - heardAt > OLD_AFTER_MS && document.getElementById("part-stamp") !== null;
  const time = new Date(heardAt).toISOString().slice(0, 19).replace("T", " ");
  const text = isOld ? `Not live: this data is from ${time} UTC. ${problem}` : "";
  if (age.textContent !== text) age.textContent = text;
}

/**
 * Quotes a word for a shell.
 * @param {string} word
 */
function quoted(word) {
  return /^[\w.@:/-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}

/** @param {HTMLFormElement} form */
function showCommand(form) {
  const code = form.querySelector("[data-command]");
  if (!code) return;
  const fields = new FormData(form);
  const options = ["until", "reason"].map((name) => {
    const value = String(fields.get(name) ?? "").trim();
    return value ? ` --${name} ${quoted(value)}` : "";
  });
  code.textContent = code.getAttribute("data-command") + options.join("");
}

/**
 * A form keeps its text unless the action is done.
 * @param {HTMLFormElement} form
 */
async function submit(form) {
  if (submitting.has(form)) return;
  const body = new URLSearchParams([...new FormData(form)].map(([name, value]) => [name, String(value)]));
  let isDone = false;
  submitting.add(form);
  outcome.className = "note";
  outcome.textContent = "Waiting for the cluster…";
  try {
    const answer = await fetch("./act", { method: "POST", headers: { accept: "text/plain" }, body });
    // A proxy answers with a page of its own, such as its login.
    const isOwn = answer.headers.get("content-type")?.startsWith("text/plain") === true;
    outcome.textContent = isOwn ? await answer.text() : NO_ANSWER;
    isDone = isOwn && answer.ok;
  } catch {
    outcome.textContent = NO_ANSWER;
  }
  submitting.delete(form);
  outcome.className = isDone ? "note good" : "note bad";
  if (isDone) {
    doneAt = Date.now();
    form.reset();
    showCommand(form);
    form.closest("details")?.removeAttribute("open");
  }
  outcome.focus();
}

/**
 * Moves the focus through the picture of a schedule.
 * @param {KeyboardEvent} event
 */
function moveInPicture(event) {
  const cell = event.target instanceof Element && event.target.closest(".picture :is(td, th)");
  if (!(cell instanceof HTMLTableCellElement) || event.altKey || event.ctrlKey || event.metaKey) return;
  const row = cell.parentElement;
  /** @type {Record<string, Element | null | undefined>} */
  const targets = {
    ArrowLeft: cell.previousElementSibling,
    ArrowRight: cell.nextElementSibling,
    ArrowUp: row?.previousElementSibling?.children[cell.cellIndex],
    ArrowDown: row?.nextElementSibling?.children[cell.cellIndex],
    Home: row?.firstElementChild,
    End: row?.lastElementChild,
  };
  const link = targets[event.key]?.querySelector("a");
  if (!link) return;
  event.preventDefault();
  link.focus();
}

main.addEventListener("keydown", moveInPicture);
main.addEventListener("submit", (event) => {
  if (event.target instanceof HTMLFormElement && event.target.method === "post") {
    event.preventDefault();
    submit(event.target);
  }
});
main.addEventListener("input", (event) => {
  if (event.target instanceof HTMLInputElement && event.target.form) showCommand(event.target.form);
});
main.addEventListener("keydown", (event) => {
  if (event.key !== "Escape" || !(event.target instanceof Element)) return;
  const action = event.target.closest("details.action");
  action?.removeAttribute("open");
  action?.querySelector("summary")?.focus();
  outcome.textContent = "";
});
main.addEventListener("click", (event) => {
  if (event.target instanceof Element && event.target.closest("summary")) outcome.textContent = "";
});
document.addEventListener("visibilitychange", connect);
setInterval(() => {
  if (outcome.classList.contains("good") && Date.now() - doneAt > DONE_FOR_MS) outcome.textContent = "";
  if (!source) return;
  showAge();
  if (Date.now() - Math.max(heardAt, connectedAt) > RECONNECT_AFTER_MS) connect();
}, 1000);
age.textContent = "";
age.classList.remove("unscripted");
connect();
