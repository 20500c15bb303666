"use strict";
// The server draws the page. This script adds the browser's time zone, dragging, arrow keys and the live tail, and
// continues searches.

const one = (selector, root = document) => root.querySelector(selector);
const hint = "Click a bar for its records, or drag to select a time range. Keys: ← →, Shift, Enter.";

function enhanceChart() {
  const group = one(".bars");
  if (!group) return;
  const bars = [...group.children];
  const readout = Object.assign(document.createElement("p"), { className: "readout", textContent: hint });
  one(".plot").after(readout);
  group.setAttribute("role", "toolbar");
  group.setAttribute("aria-description", hint);

  let current = Math.max(bars.indexOf(one(".chosen")), 0);
  let anchor = null; // the bar at which the selection began
  const limit = (i) => Math.min(Math.max(i, 0), bars.length - 1);
  const selection = () => [Math.min(anchor ?? current, current), Math.max(anchor ?? current, current)];

  function moveTo(i) {
    current = limit(i);
    const [first, last] = selection();
    bars.forEach((bar, n) => {
      bar.tabIndex = n === current ? 0 : -1;
      bar.classList.toggle("selected", anchor !== null && first <= n && n <= last);
    });
  }

  function cancel() {
    anchor = null;
    moveTo(current);
  }

  function open() {
    const [first, last] = selection();
    const query = new URLSearchParams(group.dataset.address);
    if (first === last) {
      query.set("at", bars[first].dataset.from);
      query.set("show", "bar");
    } else {
      query.set("from", bars[first].dataset.from);
      query.set("to", bars[last + 1]?.dataset.from ?? group.dataset.to);
      query.set("show", "records");
    }
    cancel();
    location.assign(`?${query}${first === last ? "#records" : ""}`);
  }

  function barAt(event) {
    const box = group.getBoundingClientRect();
    return limit(Math.floor(((event.clientX - box.left) / box.width) * bars.length));
  }

  group.onpointerdown = (event) => {
    if (event.button !== 0) return;
    group.setPointerCapture(event.pointerId);
    moveTo((anchor = barAt(event)));
  };
  group.onpointermove = (event) => {
    readout.textContent = bars[barAt(event)].title;
    if (group.hasPointerCapture(event.pointerId)) moveTo(barAt(event));
  };
  group.onpointercancel = cancel;
  group.onpointerup = (event) => {
    if (event.button === 0 && anchor !== null) open();
  };
  group.onclick = (event) => {
    if (event.detail !== 0 || !bars.includes(event.target)) return; // a screen reader clicks without a pointer
    moveTo(bars.indexOf(event.target));
    open();
  };
  group.onkeydown = (event) => {
    if (event.altKey || event.ctrlKey || event.metaKey) return;
    const target = { ArrowLeft: current - 1, ArrowRight: current + 1, Home: 0, End: bars.length - 1 }[event.key];
    if (target !== undefined) {
      anchor = event.shiftKey ? (anchor ?? current) : null;
      moveTo(target);
      bars[current].focus();
    } else if (event.key === "Enter" || event.key === " ") open();
    else if (event.key === "Escape") cancel();
    else return;
    event.preventDefault();
  };

  const describe = (event) => (readout.textContent = event.target.title || hint);
  for (const type of ["pointerover", "pointerleave", "focusin"]) one(".plot").addEventListener(type, describe);
  for (const bar of bars) bar.setAttribute("role", "button");
  moveTo(current);
}

// refreshChart leaves the chart alone while it is in use.
async function refreshChart(address) {
  const response = await fetch(address);
  const fresh = new DOMParser().parseFromString(await response.text(), "text/html");
  if (!response.ok || one(".plot:hover, .chart:focus-within")) return;
  for (const part of [".lead", ".omissions", ".chart", ".numbers tbody", ".consumers", ".partitions"]) {
    if (!one(`${part}:focus-within`)) one(part)?.replaceWith(one(part, fresh) ?? "");
  }
  enhanceChart();
}

function followTail(status) {
  const keptRows = 100, refreshMs = 5000;
  const body = one("#records tbody"), button = one("#records button");
  let source = null, paused = false, position = "";

  // A hidden tab gives up its stream, because the broker allows only a few.
  function connect() {
    source?.close();
    button.textContent = paused ? "Resume" : "Pause";
    status.textContent = paused ? "Paused" : "Connecting";
    if (paused || document.hidden) return;
    source = new EventSource(status.dataset.tail + (position && `&next=${position}`));
    source.onopen = () => {
      status.textContent = "Live";
      if (!position) body.replaceChildren(); // such a stream begins with the newest records
    };
    source.onmessage = (event) => {
      position = event.lastEventId || position;
      body.insertAdjacentHTML("afterbegin", JSON.parse(event.data)); // escaped by the server
      while (body.rows.length > keptRows) body.deleteRow(-1);
    };
    source.onerror = () => {
      status.textContent = "Reconnecting";
      if (source.readyState === EventSource.CLOSED) explainRefusal();
    };
  }

  // An EventSource hides the response, so this asks again.
  async function explainRefusal() {
    const response = await fetch(new URL(status.dataset.tail, location.origin + location.pathname)).catch(() => null);
    if (response && !response.ok) {
      status.textContent = `The live view has ended: ${await response.text()}`;
      return;
    }
    await response?.body.cancel();
    setTimeout(connect, refreshMs);
  }

  async function refresh() {
    if (source?.readyState === EventSource.OPEN) {
      await refreshChart(`${new URL(status.dataset.tail, location.href).search}&show=chart`).catch(() => {}); // the status shows failures
    }
    setTimeout(refresh, refreshMs);
  }

  button.hidden = false;
  button.onclick = () => {
    paused = !paused;
    connect();
  };
  document.addEventListener("visibilitychange", connect);
  connect();
  setTimeout(refresh, refreshMs);
}

// mergeMatches adds the next response of a search to the page. The server has escaped all text in it.
function mergeMatches(card, fresh) {
  const body = one("tbody", card), notes = one(".notes", card);
  let later = body.firstElementChild;
  for (const row of [...one("tbody", fresh).rows]) {
    while (later && later.dataset.order < row.dataset.order) later = later.nextElementSibling;
    body.insertBefore(row, later);
  }
  const known = new Set([...notes.children].map((note) => note.textContent));
  notes.append(...[...one(".notes", fresh).children].filter((note) => !known.has(note.textContent)));
  one(".search-state", card).replaceWith(one(".search-state", fresh));
}

// continueSearch follows the links that a user without the script would click. Only the server declares a search
// complete, so one that is stopped or interrupted still reads as incomplete.
function continueSearch(card) {
  const rowsPerRun = 1000, backoffMs = 1000;
  const button = one(".head button", card), activity = one(".activity", card), { rows } = one("tbody", card);
  let next = null, running = null;

  function takeLink(section) {
    next = one(".later a", section);
    for (const part of [".later", ".reason"]) one(part, section)?.remove();
  }

  function show(text) {
    activity.textContent = text;
    button.textContent = running ? "Stop" : next?.textContent;
    button.hidden = !next;
  }

  async function step(signal) {
    const base = location.origin + location.pathname; // fetch rejects a URL that has credentials
    const response = await fetch(new URL(`search${next.getAttribute("href")}`, base), { signal });
    const text = await response.text();
    if (response.status === 429) {
      show("Waiting for other searches…");
      await new Promise((resolve) => setTimeout(resolve, backoffMs));
      return step(signal);
    }
    if (!response.ok) throw new Error(text);
    const fresh = new DOMParser().parseFromString(text, "text/html");
    if (!one(".search-state", fresh)) throw new Error("the response is not from Tidemark");
    takeLink(fresh);
    mergeMatches(card, fresh);
  }

  async function run() {
    const { signal } = (running = new AbortController());
    const limit = rows.length + rowsPerRun;
    let outcome = "";
    if (!one("[data-stop]", card)) for (const note of card.querySelectorAll(".retriable")) note.remove();
    try {
      do {
        show("Searching…");
        await step(signal);
      } while (one("[data-stop]", card) && rows.length < limit);
      if (one("[data-stop]", card)) outcome = "Paused, because there are many matches";
    } catch (error) {
      outcome = signal.aborted ? "Stopped" : `Interrupted: ${error.message}`;
    }
    running = null;
    show(outcome);
  }

  button.onclick = () => (running ? running.abort() : run());
  takeLink(card);
  show("");
  if (one("[data-stop]", card)) run();
}

// awaitFindings asks for the page again until the logs have been examined. It leaves the card alone while that is in use.
async function awaitFindings(card) {
  for (const seconds of [1, 2, 3, 5, 8, 8, 8, 8]) {
    await new Promise((resolve) => setTimeout(resolve, 1000 * seconds));
    const text = await fetch(location.href).then((response) => response.text(), () => "");
    const fresh = one(".attention", new DOMParser().parseFromString(text, "text/html"));
    if (!fresh || fresh.matches("[data-pending]") || card.matches(":focus-within")) continue;
    card.className = fresh.className;
    card.replaceChildren(...fresh.childNodes);
    return;
  }
}

// wantedZone returns the time zone to put in the URL, or "" to keep the URL. If the node does not know the name of the
// browser's zone, that is the current offset.
function wantedZone() {
  const name = Intl.DateTimeFormat().resolvedOptions().timeZone, minutes = -new Date().getTimezoneOffset();
  const offset = `UTC${minutes < 0 ? "-" : "+"}${new Date(Math.abs(minutes) * 60000).toISOString().slice(11, 16)}`;
  if (name && name === one(".zone").dataset.rejected) return offset;
  if (new URLSearchParams(location.search).get("zone")?.trim()) return "";
  return name && !name.startsWith("Etc/") ? name : offset; // names such as Etc/GMT+8 invert the sign
}

// reloadInZone edits the query as text, because URLSearchParams would change search terms that are not UTF-8.
function reloadInZone(zone) {
  const kept = location.search.slice(1).split("&").filter((pair) => pair && !new URLSearchParams(pair).has("zone"));
  location.replace(`?${[...kept, `zone=${encodeURIComponent(zone)}`].join("&")}${location.hash}`);
}

function enhancePage() {
  if (one("[data-pending]")) awaitFindings(one("[data-pending]"));
  for (const details of document.querySelectorAll(".fold")) details.open = false;
  enhanceChart();
  if (one(".search-state")) continueSearch(one("#records"));
  if (one("[data-tail]")) followTail(one("[data-tail]"));
  for (const radio of document.querySelectorAll("[name=unit]")) {
    if (radio.value === sessionStorage.getItem("unit")) radio.checked = true;
    radio.onchange = () => sessionStorage.setItem("unit", radio.value);
  }
  for (const panel of document.querySelectorAll("details[id]")) panel.open ||= location.hash === `#${panel.id}`;
}

const zone = wantedZone();
if (zone) reloadInZone(zone);
else enhancePage();
