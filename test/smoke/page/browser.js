// The cases of the Go tests. Arguments: running SITE PRODUCER, stopped SITE TOKEN REPORT, or damaged REPORT DIR.
"use strict";
const assert = require("node:assert/strict");
const { chromium } = require("playwright-core");

const [mode, site, ...rest] = process.argv.slice(2);
const patience = 180_000;
const narrow = { viewport: { width: 390, height: 900 } };
let browser;

// check runs a case in a new profile. A script error or a violation of the content security policy fails it too.
async function check(name, options, run) {
  const context = await browser.newContext({ viewport: { width: 1200, height: 800 }, baseURL: site,
    timezoneId: "Europe/Berlin", ...options });
  context.setDefaultTimeout(patience);
  const page = await context.newPage();
  const errors = [];
  page.on("pageerror", (error) => errors.push(error.message));
  page.on("console", (message) => {
    if (/Content Security/.test(message.text()) && !/favicon/.test(message.text())) errors.push(message.text());
  });
  try {
    await run(page);
    assert.deepEqual(errors, []);
    console.log("ok", name);
  } catch (error) {
    console.log("failed:", name, error);
    process.exitCode = 1;
  }
  await context.close();
}

async function picture(page, name, fullPage = true) {
  if (process.env.SCREENSHOTS) await page.screenshot({ path: `${process.env.SCREENSHOTS}/${name}.png`, fullPage });
}

// visit waits until the script has put the time zone in the URL.
async function visit(page, address) {
  await page.goto(address, { waitUntil: "commit" });
  await page.waitForURL(/zone=./);
}

async function showsRecordsOnScreen(page) {
  await page.waitForFunction(() => {
    const { top, bottom } = document.querySelector("#records tbody tr").getBoundingClientRect();
    return top >= 0 && bottom <= innerHeight;
  });
}

const parameter = (page, key) => new URL(page.url()).searchParams.get(key);
const bar = (page, i) => page.locator(".bars i").nth(i);
const startOf = (page, i) => bar(page, i).getAttribute("data-from");
const overflow = (page) => page.evaluate(() => document.documentElement.scrollWidth - innerWidth);

// collisions names the labels of the charts that lie on another label or on a dot.
function collisions() {
  const found = new Set();
  const slack = 1; // a line of text is a little taller than its letters
  const overlap = (a, b) => Math.min(a.right, b.right) - Math.max(a.left, b.left) > slack &&
    Math.min(a.bottom, b.bottom) - Math.max(a.top, b.top) > slack;
  const boxes = (selector) => [...document.querySelectorAll(selector)]
    .map((element) => ({ name: element.textContent, ...element.getBoundingClientRect().toJSON() }))
    .filter((box) => box.width > 0);
  const labels = boxes("svg text, .plot span, .map span, .key > span, h3");
  const dots = boxes("svg circle").map((box) => ({ ...box, name: "a dot" }));
  labels.forEach((a, i) => {
    for (const b of [...labels.slice(i + 1), ...dots]) if (overlap(a, b)) found.add(`"${a.name}" on "${b.name}"`);
  });
  return [...found];
}

// The widths are a desktop's, and the smallest for each of the two layouts.
async function labelsAreApart(page) {
  await page.locator(".scan").evaluateAll((all) => all.forEach((folded) => (folded.open = true)));
  for (const width of [1280, 701, 320]) {
    await page.setViewportSize({ width, height: 900 });
    assert.deepEqual(await page.evaluate(collisions), [], `labels overlap at ${width} px`);
  }
  await page.locator("svg text").evaluateAll((all) => all.forEach((text) => text.setAttribute("y", 50)));
  assert.notDeepEqual(await page.evaluate(collisions), [], "labels that were moved onto each other go unnoticed");
}

async function showsOrders(chart) {
  const text = await chart.innerText();
  for (const want of [/billing lags by \d+ h/, /search up to date/, /held by transaction orders-7, open since/,
    /KiB will be deleted/]) {
    assert.match(text, want);
  }
}

async function switchesToBytes(card) {
  assert.doesNotMatch(await card.locator(".area").innerText(), /iB/);
  await card.locator("label", { hasText: "Bytes" }).click();
  assert.match(await card.locator(".area").innerText(), /iB/);
}

async function mouse(page) {
  await visit(page, "/");
  // The diagnosis runs in the background, and a busy broker may run out of time for it.
  for (const end = Date.now() + patience; !(await page.locator(".attention", { hasText: "sensors" }).count()); ) {
    assert.ok(Date.now() < end, "the front page does not mention the record in the future");
    await page.waitForTimeout(1000);
    await page.reload();
  }
  await picture(page, "front");
  await page.locator(".map a", { hasText: "orders" }).click();
  await page.waitForURL(/topic=orders/);
  await showsOrders(page.locator(".chart"));
  assert.equal(await page.locator(".time + #records tbody tr").count(), 10);
  await picture(page, "topic");
  await switchesToBytes(page.locator(".time"));

  const span = [await startOf(page, 10), await startOf(page, 21)];
  await bar(page, 20).hover();
  await page.locator(".readout", { hasText: await bar(page, 20).getAttribute("title") }).waitFor();
  const box = await bar(page, 10).boundingBox();
  await page.mouse.down();
  await page.mouse.move(box.x + box.width / 2, box.y + 50, { steps: 3 });
  await page.mouse.up();
  await page.waitForURL(/show=records/);
  assert.deepEqual([parameter(page, "from"), parameter(page, "to")], span);
  assert.equal(await page.locator("#records tbody tr").count(), 25);
  assert.ok(await page.getByLabel("Bytes", { exact: true }).isChecked());

  const moment = await startOf(page, 15);
  await bar(page, 15).click();
  await page.waitForURL(/at=/);
  assert.equal(parameter(page, "at"), moment);
  await showsRecordsOnScreen(page);
  await picture(page, "bar", false);
  assert.equal(await page.locator(".walk:visible, #reset form:visible").count(), 0);
  await page.locator("#walk summary").click();
  assert.equal(await page.locator(".walk [aria-current]:visible").count(), 4);
  await picture(page, "walk");

  await page.getByText("Go to a time", { exact: true }).click();
  await page.getByLabel("From", { exact: true }).fill("3h ago");
  await page.getByLabel("To", { exact: true }).fill("2h ago");
  await page.getByRole("button", { name: "Show", exact: true }).click();
  await page.locator("#records h2", { hasText: /Records from .* before/ }).waitFor();
  assert.equal(parameter(page, "at"), "");
}

async function keyboard(page) {
  const press = async (...keys) => {
    for (const key of keys) await page.keyboard.press(key);
  };
  const tabToBars = async () => {
    for (let tabs = 0; (await page.locator(".bars i:focus").count()) === 0; tabs++) {
      assert.ok(tabs < 24, "Tab does not reach the bars");
      await press("Tab");
    }
  };
  await visit(page, "/?topic=orders&partition=0");
  const named = page.getByRole("toolbar").getByRole("button", { name: /offsets/ });
  assert.equal(await named.count(), await page.locator(".bars i").count());
  const span = [await startOf(page, 1), await startOf(page, 4)];
  await tabToBars();
  await press("Shift+End", "Escape");
  assert.equal(await page.locator(".selected").count(), 0);
  await press("Home", "ArrowRight", "Shift+ArrowRight", "Shift+ArrowRight", "Enter");
  await page.waitForURL(/show=records/);
  assert.deepEqual([parameter(page, "from"), parameter(page, "to")], span);
  await tabToBars();
  await press("Enter");
  await page.waitForURL(/at=/);
  assert.equal(parameter(page, "at"), span[0]);
  await showsRecordsOnScreen(page);
}

async function searchesInLocalTime(page) {
  const local = (hours) => page.evaluate((ms) => new Date(ms).toLocaleString("sv"), Date.now() + hours * 3600_000);
  await visit(page, `/?${new URLSearchParams({ view: "search", text: "Zoë", from: await local(-1), to: await local(1) })}`);
  await page.locator("#records", { hasText: /is complete.*found\s+1 record/s }).waitFor();
}

async function timeZone(page) {
  await searchesInLocalTime(page);
  assert.equal(parameter(page, "zone"), "Australia/Darwin");
  await page.locator("header").getByText("Times in Australia/Darwin").click();
  await page.getByLabel("Show times in").fill("UTC");
  await picture(page, "zone", false);
  await page.getByRole("button", { name: "Change" }).click();
  await page.locator("#records", { hasText: /Times in UTC.*is complete.*found\s+1 record/s }).waitFor();
  await page.getByRole("link", { name: "Nodes" }).click();
  await page.waitForURL(/view=nodes&zone=UTC/);
  await visit(page, "/?topic=orders&at=2026-07-01+12:00#reset");
  assert.match(await page.locator("#reset").innerText(), /2026-07-01T12:00:00.000\+09:30/);

  await page.addInitScript(() => (Intl.DateTimeFormat.prototype.resolvedOptions = () => ({ timeZone: "New/Zone" })));
  await page.goto("/?view=search", { waitUntil: "commit" });
  await page.locator("header").getByText("Times in UTC+09:30").waitFor();
}

async function narrowAndDark(page) {
  const views = { front: "", walk: "topic=orders&at=3h+ago", disorder: "topic=sensors" };
  for (const [name, query] of Object.entries(views)) {
    await visit(page, `/?${query}`);
    await picture(page, `narrow-${name}`);
    assert.ok((await overflow(page)) <= 0, `${name} scrolls sideways`);
  }
  assert.equal(await page.getByRole("img", { name: /in the future/ }).count(), 1);
  assert.ok((await page.getByRole("img", { name: /do not increase|go backwards/ }).count()) > 0);
  const red = (key) => page.evaluate((key) => Number(getComputedStyle(document.body)[key].match(/\d+/)[0]), key);
  assert.ok((await red("backgroundColor")) < 50 && (await red("color")) > 200);
  await bar(page, 5).click();
  await page.waitForURL(/show=bar/);
  await showsRecordsOnScreen(page);
  await picture(page, "narrow-bar", false);
}

async function withoutScript(page) {
  await page.goto("/?topic=mails");
  await picture(page, "no-script");
  assert.match(await page.locator("header").innerText(), /Times in .*, the node’s time zone/);
  await page.goto("/?topic=orders");
  await page.getByLabel("From", { exact: true }).fill("5h ago");
  await page.getByLabel("From", { exact: true }).press("Enter");
  await page.waitForURL(/from=5h/);
  assert.equal(await page.locator(".numbers tbody tr:visible").count(), await page.locator(".bars i").count());
  await page.locator(".numbers button").nth(3).press("Enter");
  await page.waitForURL(/at=\d/);
  assert.match(await page.locator("#records").innerText(), /customer-/);
}

async function consoleWithoutScript(page) {
  const follow = async (navigation, name) => {
    await page.getByRole("navigation", { name: navigation }).getByRole("link", { name }).press("Enter");
    await page.locator("[aria-current=page]", { hasText: name }).first().waitFor();
    assert.ok((await overflow(page)) <= 0, `${name} scrolls sideways`);
  };
  await page.goto("/");
  await follow("Cluster", "Nodes");
  await page.getByText("active controller").waitFor();
  await follow("Cluster", "Topics");
  await page.getByLabel("Topic name").fill("ORD");
  await page.getByLabel("Topic name").press("Enter");
  await page.waitForURL(/find=ORD/);
  await page.getByRole("link", { name: "orders", exact: true }).press("Enter");
  await follow("Views of the topic", "Partitions");
  await follow("Views of the topic", "Configs");
  await page.locator("tr", { hasText: "86400000" }).filter({ hasText: "retention.ms" }).first().waitFor();
  await follow("Cluster", "Search");
  await follow("Cluster", "Groups");
  await page.getByRole("link", { name: "billing", exact: true }).press("Enter");
  await page.locator("#offsets [data-l=Offset] a").first().press("Enter");
  await page.locator("#records", { hasText: "customer-" }).waitFor();
}

async function tail(page) {
  const produce = (value) => fetch(`${rest[0]}?${new URLSearchParams({ value })}`);
  const status = (text) => page.getByRole("status").filter({ hasText: text }).waitFor();
  const newest = (text) => page.locator("#records tbody tr:first-child", { hasText: text }).waitFor();
  await visit(page, "/");
  await page.getByRole("link", { name: "mails", exact: true }).click();
  await page.getByRole("link", { name: "Live" }).click();
  await status("Live");
  const summary = await page.locator(".lead").textContent();
  await produce("<u>first</u>");
  await newest("<u>first</u>");
  await page.getByRole("button", { name: "Pause" }).press("Enter");
  await status("Paused");
  await produce("second");
  await page.getByRole("button", { name: "Resume" }).press("Enter");
  await newest("second");
  assert.equal(await page.getByText("<u>first</u>").count(), 1);
  await page.getByRole("button", { name: "Pause" }).press("Enter");
  for (let i = 1; i <= 30; i++) await produce(`paused ${i}`);
  await page.getByRole("button", { name: "Resume" }).press("Enter");
  await newest("paused 30");
  await page.getByText("5 offsets skipped").waitFor();
  await page.mouse.move(0, 0);
  await page.locator(".lead", { hasNotText: summary }).waitFor();
  await picture(page, "tail");

  await page.route((url) => url.pathname === "/tail", (route) => route.fulfill({ status: 404, body: "no such topic" }));
  await page.reload();
  await status("The live view has ended: no such topic");

  await page.unrouteAll();
  await visit(page, "/?topic=orders&show=tail");
  await page.locator(".partitions h2").evaluate((heading) => (heading.textContent = "stale"));
  await page.locator(".partitions h2", { hasText: "Partitions" }).waitFor();
}

async function search(page) {
  const key = "<u>vip</u>", card = page.locator("#records");
  const shows = (text) => card.filter({ hasText: text }).waitFor();
  const click = (name) => page.getByRole("button", { name, exact: true }).click();
  const column = (n) => card.locator(`td:nth-child(${n})`).allTextContents();
  let respond = () => {}; // leaves the request pending
  await page.route((url) => url.pathname === "/search", (route) => respond(route));
  await visit(page, "/?view=search&zone=UTC");
  await page.getByLabel("Exact key").fill(key);
  await Promise.all([page.waitForRequest(/\/search\?/), click("Search")]);
  await picture(page, "search-running", false);
  await click("Stop");
  await shows(/Stopped.*The search is not complete/s);

  const failures = [429, 503];
  respond = (route) => (failures.length ? route.fulfill({ status: failures.shift(), body: key }) : route.continue());
  await click("Continue");
  await shows(/Interrupted: <u>vip.*The search is not complete/s);
  await click("Continue");
  await shows("The search is complete");
  const times = await column(1);
  assert.ok(times.length > 125, "the search needs several requests");
  assert.deepEqual(times, [...times].sort());
  assert.deepEqual(new Set(await column(2)), new Set(["mails", "payments", "sensors"]));
  assert.deepEqual(new Set(await column(5)), new Set([key]));
  assert.match(await card.innerText(), new RegExp(`found ${times.length} records.*Indexes used: key index`, "s"));
  assert.equal(await page.locator("u, .partial:visible, #records button:visible").count(), 0);

  await page.reload();
  await shows("The search is complete");
  assert.deepEqual(await column(1), times);
  await page.evaluate(() => scrollTo(0, 0));
  await picture(page, "search", false);
  await page.setViewportSize(narrow.viewport);
  await picture(page, "narrow-search", false);
  assert.ok((await overflow(page)) <= 0, "the search scrolls sideways");

  await visit(page, "/?topic=orders&key=customer");
  await shows(/many matches.*The search is not complete/s);

  await visit(page, "/?topic=orders&partition=0&key=customer&from=30m+ago");
  await shows(/not complete.*an open transaction holds back.*tidemark log cat/s);
  await click("Retry the skipped parts");
  await page.getByRole("button", { name: "Retry the skipped parts" }).waitFor();
  assert.equal(await page.locator(".retriable").count(), 1);
  await page.getByLabel("Include aborted and uncommitted records").check();
  await click("Search");
  await shows("The search is complete");
}

async function readOnly(page) {
  await visit(page, "/?topic=orders&partition=0");
  await picture(page, "read-only");
  await showsOrders(page.locator(".chart"));
  assert.match(await page.locator("header").innerText(), /read-only/);
  await visit(page, "/?view=search&key=vip");
  await page.getByText("The search is complete").waitFor();
  await visit(page, "/?topic=orders&show=tail");
  await page.getByRole("status").filter({ hasText: "Live" }).waitFor();
  await page.goto(site.replace("https:", "http:"));
  await page.getByText(`open ${site}`).waitFor();
}

async function report(page) {
  const requests = [];
  page.on("request", (request) => requests.push(request.url()));
  await page.goto(rest[1]);
  assert.match(await page.locator(".attention").textContent(), /sensors/);
  await picture(page, "report-front", false);
  await page.locator(".map a", { hasText: "orders" }).click();
  await page.waitForURL(/#topic-orders/);
  const card = page.locator("#sum-orders ~ .time").first();
  await showsOrders(card);
  await switchesToBytes(card);
  await page.locator(".scan > summary").first().click();
  await picture(page, "report");
  await page.setViewportSize(narrow.viewport);
  assert.ok((await overflow(page)) <= 0, "the report scrolls sideways");
  assert.ok(!(await page.content()).includes("customer-"), "the report holds a record");
  assert.deepEqual(requests, [rest[1]]);
  await labelsAreApart(page);
}

async function damagedReport(page) {
  await page.goto(site);
  assert.equal(await page.locator(".lane .damaged").count(), 1);
  for (const width of [1280, 390]) {
    await page.setViewportSize({ width, height: 2000 });
    assert.ok((await overflow(page)) <= 0, `the report scrolls sideways at ${width} px`);
    for (const colorScheme of ["light", "dark"]) {
      await page.emulateMedia({ colorScheme });
      await page.screenshot({ path: `${rest[0]}/damaged-${width}-${colorScheme}.png` });
    }
  }
  await labelsAreApart(page);
}

(async () => {
  browser = await chromium.launch({ executablePath: process.env.CHROMIUM, timeout: patience,
    args: ["--disable-gpu", "--disable-quic", "--disable-background-networking", "--disable-component-update",
      "--disable-sync", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
      `--ignore-certificate-errors-spki-list=${process.env.TRUSTED_KEY ?? ""}`] });
  if (mode === "running") {
    await check("mouse", {}, mouse);
    await check("keyboard", {}, keyboard);
    await check("390 px in dark mode", { ...narrow, colorScheme: "dark" }, narrowAndDark);
    await check("without JavaScript", { javaScriptEnabled: false }, withoutScript);
    await check("console, at 390 px without JavaScript", { ...narrow, javaScriptEnabled: false }, consoleWithoutScript);
    await check("time zone", { timezoneId: "Australia/Darwin" }, timeZone);
    await check("search", {}, search);
    await check("live tail", {}, tail);
  } else if (mode === "damaged") {
    await check("report of damage", {}, damagedReport);
  } else {
    const httpCredentials = { username: "ann", password: rest[0] };
    await check("read-only, with TLS and the token", { httpCredentials, colorScheme: "dark" }, readOnly);
    await check("report", {}, report);
  }
  await browser.close();
})();
