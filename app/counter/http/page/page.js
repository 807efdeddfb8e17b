// Polls `/status` and the selected counter's total once a second, and displays them. The button sends an increment.
// If the counter requires a token, the page prompts for one, and shows only what that token's client may read.

const INTERVAL = 1000; // ms between polls, and between retries
const TIMEOUT = 4000; // ms to wait for a response
const CHART_PERIOD = 300; // seconds of history that the chart shows
const DOUBLE_CLICK_INTERVAL = 500; // ms after an accepted click during which further clicks are ignored
const MAX_AGE = 4000; // ms after which a total or the status is marked as old. That allows for one failed poll
const MAX_LISTED = 5; // counters that are shown as links
const PAGE_SIZE = 1000; // the most counters that `/counters` returns
const LIST_PAUSE_PER_COUNTER = 60; // ms. Long lists cost etcd more, so a full page is read only once a minute
const LIST_RETRY_INTERVAL = 10_000; // ms. A list that timed out may have cost etcd as much as a full page

// Request URLs are relative to the page's path, because an ingress may serve the page under any path, with or without a
// trailing slash.
const BASE_URL = location.origin + location.pathname.replace(/\/?$/, "/");

const $ = (id) => document.getElementById(id);
const { format } = new Intl.NumberFormat("en", { maximumFractionDigits: 1 });
const formatNumber = (value) => (value == null ? "–" : format(value));
const setText = (id, text) => {
  const element = $(id);
  if (element.textContent !== text) element.textContent = text; // screen readers announce every write
};
const sleep = (time) => new Promise((resolve) => setTimeout(resolve, time));
const isOld = ({ readAt }) => Date.now() - readAt > MAX_AGE;
const formatTimeSince = ({ readAt }) => `${formatAge((Date.now() - readAt) / 1000)} ago`;

// Strings among the children become text, never markup.
function makeElement(tag, ...children) {
  const element = document.createElement(tag);
  element.append(...children);
  return element;
}

// Shows each text on a line of its own, with the parts in backticks as code.
function setLines(id, texts) {
  const withCode = (text) => text.split(/`(.+?)`/).map((part, i) => (i % 2 ? makeElement("code", part) : part));
  const lines = texts.map((text) => makeElement("p", ...withCode(text)));
  const isSame = lines.length === $(id).children.length && lines.every((p, i) => p.isEqualNode($(id).children[i]));
  if (!isSame) $(id).replaceChildren(...lines); // a write would end the user's selection of a command
}

// Requests. The token is kept only in memory, so it is gone when the page closes. A refused read is not retried with
// the same token, because each refusal is counted in the replicas' metrics.

class Refusal extends Error {}

// `unauthorized` holds the 401 error if the token was refused. `forbidden` holds the 403 errors, by path.
const newAuth = (token) => ({ token, unauthorized: null, forbidden: new Map() });
let auth = newAuth("");

// Returns the response. Throws a Refusal if the token is missing or unknown, or if its client lacks permission.
async function send(path, options = {}) {
  const usedAuth = auth; // a late response must not affect a newer token
  const { token } = usedAuth;
  const headers = { ...options.headers, ...(token && { Authorization: `Bearer ${token}` }) };
  const response = await fetch(`${BASE_URL}${path}`, { ...options, headers, signal: AbortSignal.timeout(TIMEOUT) });
  if (response.status === 401) {
    usedAuth.unauthorized = new Refusal(token ? await readError(response) : "This counter needs a token.");
    throw usedAuth.unauthorized;
  }
  if (response.status === 403 && token) {
    usedAuth.forbidden.set(path, new Refusal(await readError(response)));
    throw usedAuth.forbidden.get(path);
  }
  return response;
}

async function readError(response) {
  const { message } = await response.json().catch(() => ({})); // a proxy's error is not JSON
  return message ?? `error ${response.status}`;
}

// Returns the parsed response body, or null if the request is refused.
async function getJson(path) {
  if (auth.unauthorized || auth.forbidden.has(path)) return null;
  try {
    const response = await send(path);
    if (!response.ok) throw new Error(response.status);
    return await response.json();
  } catch (error) {
    if (error instanceof Refusal) return null;
    throw error;
  }
}

// Removes what users may paste along with a token: spaces, invisible characters, quotes, or the rest of the header.
function extractToken(text) {
  const words = text.split(/[\s\p{Format}\p{Quotation_Mark}`]+/u);
  return words.filter((word) => !/^(authorization:|bearer)$/i.test(word)).join("");
}

$("token").addEventListener("input", ({ target }) => {
  // `fetch` throws on other characters, and replicas reject very long headers. Both would look like an outage.
  const isValid = /^[!-~]{1,1000}$/.test(extractToken(target.value));
  target.setCustomValidity(isValid ? "" : "A token has 1 to 1,000 visible ASCII characters. Copy it again.");
});

$("login").addEventListener("submit", (event) => {
  event.preventDefault();
  auth = newAuth(extractToken($("token").value));
  event.target.reset();
  setText("refusal", "Checking the token…");
  click = null;
  list = newList();
  selectCounter(counter.name);
});

// The selected counter. Each name and each token gets a new `counter`. A response is stored in the one that it was
// requested for, so a late response is never shown under another name.

let counter;
let click = null; // the last click's `text`, and the `name` of its counter

const withCounter = (path, name) => (name ? `${path}/${name}` : path);
const describe = (name) => name || "the counter without a name";

function selectCounter(name) {
  if ($("name").value !== name) $("name").value = name; // a write would move the cursor
  const isValid = $("name").validity.valid && $("name").value === name; // the field drops line breaks
  counter = { name, isValid, total: null, readAt: 0, isReading: false, hasFailed: false };
  showCounter();
}

async function readTotal(target, status) {
  if (!target.isValid || target.isReading) return;
  target.isReading = true;
  const path = withCounter("fetch", target.name);
  const total = status && !target.name ? status.count : (await getJson(path).catch(() => null))?.value;
  target.isReading = false;
  target.hasFailed = total == null;
  if (!target.hasFailed) Object.assign(target, { total, readAt: Date.now() });
}

const readRefusal = () => auth.unauthorized ?? auth.forbidden.get(withCounter("fetch", counter.name));
const isUnreadable = () => counter.hasFailed && isOld(counter) && !readRefusal();

function showCounter() {
  const { name, isValid } = counter;
  const total = readRefusal() ? null : counter.total;
  const isTotalOld = total !== null && isOld(counter);
  document.title = name ? `${name} · ha-counter` : "ha-counter";
  setText("count-name", name || "Count");
  setText("count", formatNumber(total));
  $("count").style.setProperty("--length", formatNumber(total).length);
  $("count").classList.toggle("old", isTotalOld);
  if (!isValid) setText("note", `A counter's name has ${$("name").title}.`);
  else if (isTotalOld) setText("note", `Not up to date: read ${formatTimeSince(counter)}.`);
  else setText("note", isUnreadable() ? "The total can't be read." : "");
  setText("message", !click ? "" : click.name === name ? click.text : `For ${describe(click.name)}: ${click.text}`);
}

// The name field is empty for the unnamed counter. The name is also kept in the URL fragment, so that users can
// bookmark it and reload the page.

let isTyping = false; // all keystrokes for one name share an entry in the browser's history

function selectFromUrl() {
  isTyping = false;
  try {
    selectCounter(decodeURIComponent(location.hash.slice(1)));
  } catch {
    selectCounter(location.hash.slice(1)); // it has a stray `%`, so it is shown as invalid
  }
}

addEventListener("hashchange", selectFromUrl);
$("name").addEventListener("change", () => (isTyping = false));
$("name").addEventListener("input", async ({ target: { value: name } }) => {
  selectCounter(name);
  history[isTyping ? "replaceState" : "pushState"](null, "", `#${encodeURIComponent(name)}`);
  isTyping = true;
  const matches = await getJson(`counters?prefix=${encodeURIComponent(name)}`).catch(() => null);
  if (name === counter.name) $("names").replaceChildren(...(matches?.counters ?? []).map((c) => new Option(c.name)));
});

// The first counters. `/counters` returns only those that the token may read, so each token gets a new `list`.

const newList = () => ({ counters: [], readAt: 0, dueAt: 0 });
let list = newList();

async function readListIfDue(target) {
  if (Date.now() < target.dueAt) return;
  target.dueAt = Infinity; // until the response arrives
  const { counters } = (await getJson("counters").catch(() => null)) ?? {};
  target.dueAt = Date.now() + (counters ? counters.length * LIST_PAUSE_PER_COUNTER : LIST_RETRY_INTERVAL);
  if (counters) Object.assign(target, { counters, readAt: Date.now() });
  showList();
}

function showList() {
  const named = auth.unauthorized ? [] : list.counters.filter(({ name }) => name);
  const listed = named.slice(0, MAX_LISTED);
  const items = $("counters").children;
  listed.forEach(({ name, value }, i) => {
    // Keep a link that is still right, because the user may be about to click it.
    if (items[i]?.firstChild.textContent !== name) {
      const link = Object.assign(makeElement("a", name), { href: `#${encodeURIComponent(name)}` });
      $("counters").insertBefore(makeElement("li", link, ""), items[i] ?? null);
    }
    items[i].lastChild.textContent = ` ${formatNumber(value)}`;
  });
  while (items.length > listed.length) items[listed.length].remove();
  const more = named.length - listed.length;
  setText("more", list.counters.length === PAGE_SIZE ? "and many more" : more ? `and ${more} more` : "");
  setText("list-name", isOld(list) ? `Counters, ${formatTimeSince(list)}` : "Counters");
  $("list").hidden = !listed.length;
}

// The system status

// `problems` is null until the first response. Until then, `readAt` is the time at which the page was loaded.
const system = { problems: null, readAt: Date.now(), hasFailed: false, hold: null };

// Reads the advice on a hold for a token that may not read `/status`. `/healthz` needs no token.
async function readHold() {
  system.hold = (await getJson("healthz").catch(() => null))?.hold;
}

function showStatus({ troubles, rates, pod, node, replicas, members, backup, epoch, controller }) {
  document.body.classList.remove("limited");
  $("login").hidden = true;
  system.problems = troubles;
  showRates(rates);
  $("replicas").replaceChildren(
    ...replicas.map((replica) => {
      // Drop the prefix that all pod names share.
      const name = replica.pod?.split("-").slice(-2).join("-") ?? "not known yet";
      return makeRow(name, replica.node ?? "–", replica.share === null ? "–" : `${Math.round(replica.share * 100)} %`);
    }),
  );
  $("members").replaceChildren(
    ...members.map(({ name, leads, votes, revision, bytes }) => {
      const state = leads ? "leads" : votes ? "ready" : revision === null ? "no answer" : "not ready";
      const size = bytes === null ? "–" : `${formatNumber(bytes / 2 ** 20)} MiB`;
      const memberRow = makeRow(name, state, formatNumber(revision), size);
      memberRow.classList.toggle("trouble", !votes);
      return memberRow;
    }),
  );
  const missingText = backup ? "not known" : "there is none";
  setText("answered", `Answered by ${pod} on ${node}`);
  setText("snapshot", backup?.snapshot_age == null ? missingText : `${formatAge(backup.snapshot_age)} old`);
  setText("journal", backup?.log_lag == null ? missingText : `${backup.log_lag.toFixed(1)} s behind`);
  setText("epoch", String(epoch ?? "–"));
  setLines("controller", [controller ?? "not known"]);
}

// If the status request was refused, shows why, and shows the token field.
function showRefusal() {
  const { unauthorized, forbidden } = auth;
  if (!unauthorized && !forbidden.has("status")) return;
  const limitText = "Rates, replicas and members are only shown with a token that may read all counters.";
  const wasHidden = $("login").hidden;
  document.body.classList.add("limited");
  $("login").hidden = false;
  if (wasHidden) $("token").focus();
  setText("refusal", unauthorized?.message ?? `${readRefusal()?.message ?? ""} ${limitText}`.trim());
  system.problems = system.hold && !unauthorized ? [system.hold] : [];
}

function showState() {
  const isStatusOld = isOld(system);
  if (!system.problems && !isStatusOld) return;
  const isLimited = document.body.classList.contains("limited");
  const oldText = system.hasFailed
    ? "The counter does not answer. This page keeps retrying."
    : "Waiting for the counter to answer…";
  const lines = isStatusOld ? [oldText] : [...system.problems];
  if (!lines.length && isUnreadable()) lines.push(`The total of ${describe(counter.name)} can't be read.`);
  // Don't claim that all is well. Only Kubernetes knows how many replicas should run, and a replica can't query it.
  let summary = "etcd is healthy, and this replica can count";
  if (isLimited) summary = auth.unauthorized ? "Token needed" : "Limited view";
  setLines("state", lines.length ? lines : [summary]);
  $("state").classList.toggle("trouble", lines.length > 0);
  $("state").classList.toggle("healthy", !lines.length && !isLimited);
  document.body.classList.toggle("old", isStatusOld);
  const note = `Not up to date: the rate and everything below it were read ${formatTimeSince(system)}.`;
  setText("status-note", isStatusOld && system.problems ? note : "");
}

function showRates(rates) {
  const peak = Math.max(...rates.map(([, rate]) => rate), 0);
  setText("rate", formatNumber(rates.at(-1)?.[1]));
  setText("peak", peak ? `peak: ${formatNumber(peak)}` : "");
  const points = rates.map(([ago, rate]) => [CHART_PERIOD - ago, 99 - (peak && (rate / peak) * 96)]);
  $("line").setAttribute("points", points.join(" "));
  const area = points.length ? [[points[0][0], 100], ...points, [points.at(-1)[0], 100]] : [];
  $("area").setAttribute("points", area.join(" "));
}

function makeRow(...cells) {
  return makeElement("tr", ...cells.map((text) => makeElement("td", text)));
}

function formatAge(seconds) {
  if (seconds < 60) return `${Math.round(seconds)} s`;
  return seconds < 7200 ? `${Math.round(seconds / 60)} min` : `${Math.round(seconds / 3600)} h`;
}

function show() {
  showCounter();
  showList();
  showRefusal();
  showState();
}

// Waits for the next poll, which is due at once if the user follows a link to another counter.
function pause() {
  return new Promise((resolve) => {
    onhashchange = resolve;
    setTimeout(resolve, INTERVAL);
  });
}

async function poll() {
  for (; ; await pause()) {
    if (document.hidden) {
      await new Promise((resolve) => document.addEventListener("visibilitychange", resolve, { once: true }));
    }
    try {
      const status = await getJson("status"); // first and alone, so that an unknown token is refused only once
      if (status) showStatus(status);
      Object.assign(system, { readAt: Date.now(), hasFailed: false });
      // Don't wait for these reads. They need etcd's quorum, and the status would get old meanwhile.
      if (!status) readHold().then(show);
      readListIfDue(list);
      readTotal(counter, status).then(show);
    } catch {
      system.hasFailed = true;
    }
    show();
  }
}

// The button. An increment is retried with the same idempotency key until it gets a response, so it counts once.

// The messages of 503 errors that last until an operator acts: a hold, and an invalid total. That may take hours, so a
// retry would count when nobody waits for the number any more.
const ON_HOLD = /^Counting is on hold/;
const INVALID_TOTAL = /etcd's key \S+ must be a whole number.*/;

class TemporaryError extends Error {}

let isCounting = false;
let lastClick = -Infinity;

function showClick(name, text) {
  click = { name, text };
  showCounter();
}

function setCounting(value) {
  isCounting = value;
  setText("button", isCounting ? "Counting…" : "Count one");
  $("button").ariaDisabled = isCounting; // `disabled` would take the keyboard focus away
}

async function increment(name, key) {
  const response = await send(withCounter("increment", name), { method: "POST", headers: { "Idempotency-Key": key } });
  if (!response.ok) {
    const { message = `error ${response.status}`, outcome } = await response.json().catch(() => ({}));
    if (ON_HOLD.test(message)) throw new Refusal("counting was on hold."); // this text outlasts the hold
    if (INVALID_TOTAL.test(message)) throw new Refusal(message.match(INVALID_TOTAL)[0]);
    // A proxy's error has no `outcome`, and is never final. A gateway may respond with 404 while no replica is ready.
    if (!outcome) throw new TemporaryError(`a proxy has responded with error ${response.status}`);
    if (response.status >= 500) throw new TemporaryError("etcd has not confirmed it");
    if (response.status === 409) return "This click may have been counted, but its number is lost.";
    throw new Refusal(message);
  }
  auth.forbidden.delete(withCounter("fetch", name)); // the client may have been granted permission since
  return `Yours is ${formatNumber((await response.json()).value)}.`;
}

async function submitIncrement(name) {
  const key = crypto.getRandomValues(new Uint32Array(4)).join("-"); // randomUUID needs HTTPS
  let refusalText = "This click was refused";
  click = null;
  showCounter();
  for (setCounting(true); isCounting; ) {
    try {
      showClick(name, await increment(name, key));
      setCounting(false);
    } catch (error) {
      if (error instanceof Refusal) {
        showClick(name, `${refusalText}: ${error.message}`);
        setCounting(false);
      } else {
        refusalText = "This click may have been counted, but its retry was refused";
        const cause = error instanceof TemporaryError ? error.message : "there is no response yet";
        showClick(name, `Retrying this click, which counts only once, because ${cause}.`);
        await sleep(INTERVAL);
      }
    }
  }
}

document.querySelector("form").addEventListener("submit", (event) => {
  event.preventDefault();
  if (isCounting || event.timeStamp - lastClick < DOUBLE_CLICK_INTERVAL) return;
  if (!counter.isValid) return showClick(counter.name, "Not counted: the name is invalid.");
  lastClick = event.timeStamp;
  submitIncrement(counter.name);
});

// A key that stays pressed repeats, and the browser would take each Enter for a click.
$("button").addEventListener("keydown", (event) => {
  if (event.repeat && event.key === "Enter") event.preventDefault();
});

selectFromUrl();
setInterval(show, INTERVAL); // data also get old while a poll waits for its response
poll();
