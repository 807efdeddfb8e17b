// Polls `/status` once a second, and displays it. The button sends an increment.
// If the counter requires a token, the page prompts for one, and shows only what that token's client may read.

const INTERVAL = 1000; // ms between polls, and between retries
const TIMEOUT = 4000; // ms to wait for a response
const CHART_PERIOD = 300; // seconds of history that the chart shows
const DOUBLE_CLICK_INTERVAL = 500; // ms after a click during which further clicks are ignored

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
  setText("count", "–");
  setText("message", "");
});

// The name field holds the counter's name, and is empty for the unnamed counter. The name is also kept in the URL
// fragment, so that users can bookmark it.

const withCounter = (path, name) => (name ? `${path}/${name}` : path);

function showNameFromUrl() {
  $("name").value = location.hash.slice(1);
}

showNameFromUrl();
addEventListener("hashchange", showNameFromUrl);
$("name").addEventListener("change", ({ target }) => target.reportValidity() && (location.hash = target.value));
$("name").addEventListener("input", async ({ target }) => {
  setText("count", "–");
  const { counters = [] } = (await getJson(`counters?prefix=${encodeURIComponent(target.value)}`)) ?? {};
  $("names").replaceChildren(...counters.map(({ name }) => new Option(name)));
});

// The system status

function showStatus({ troubles, rates, pod, node, replicas, members, backup, epoch, controller }) {
  document.body.classList.remove("unreachable", "limited");
  $("login").hidden = true;
  showState(troubles);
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
  setText("controller", controller ?? "not known");
}

// Shows why the status request was refused, and shows the token field.
function showRefusal() {
  const { unauthorized, forbidden } = auth;
  if (!unauthorized && !forbidden.has("status")) return; // the token has just been replaced
  const counterRefusal = unauthorized ?? forbidden.get(withCounter("fetch", $("name").value));
  const limitText = "Rates, replicas and members are only shown with a token that may read all counters.";
  const wasHidden = $("login").hidden;
  document.body.classList.remove("unreachable");
  document.body.classList.add("limited");
  $("login").hidden = false;
  if (wasHidden) $("token").focus();
  if (counterRefusal) setText("count", "–");
  setText("refusal", unauthorized?.message ?? `${counterRefusal?.message ?? ""} ${limitText}`.trim());
  setText("state", unauthorized ? "Token needed" : "Limited view");
  $("state").classList.remove("trouble");
}

async function showCount(status) {
  const { value: name, validity } = $("name");
  if (!validity.valid) return setText("count", "–");
  const count = status && !name ? status.count : (await getJson(withCounter("fetch", name)))?.value;
  if (count != null && name === $("name").value) setText("count", formatNumber(count));
  $("count").style.setProperty("--length", $("count").textContent.length);
}

function showState(troubles) {
  setText("state", troubles.join(" ") || "All is well");
  $("state").classList.toggle("trouble", troubles.length > 0);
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
  const tableRow = document.createElement("tr");
  for (const text of cells) tableRow.insertCell().textContent = text;
  return tableRow;
}

function formatAge(seconds) {
  if (seconds < 60) return `${Math.round(seconds)} s`;
  return seconds < 7200 ? `${Math.round(seconds / 60)} min` : `${Math.round(seconds / 3600)} h`;
}

async function poll() {
  for (let failures = 0; ; await sleep(INTERVAL)) {
    if (document.hidden) {
      await new Promise((resolve) => document.addEventListener("visibilitychange", resolve, { once: true }));
    }
    try {
      const status = await getJson("status");
      if (status) {
        showStatus(status);
        await showCount(status).catch(() => {}); // the status already says what is wrong
      } else {
        await showCount(null);
        showRefusal();
      }
      failures = 0;
    } catch {
      // A single failure may come from a replica that has just stopped, and the next poll will reach another replica.
      if (++failures > 1) {
        document.body.classList.add("unreachable");
        showState(["The counter does not answer. This page keeps retrying."]);
      }
    }
  }
}

// The button. An increment is retried with the same idempotency key until it gets a response, so it counts once.

let isCounting = false;
let lastClick = -Infinity;

async function increment(name, key) {
  const response = await send(withCounter("increment", name), { method: "POST", headers: { "Idempotency-Key": key } });
  if (!response.ok) {
    // A proxy's error has no `outcome`, and is never final. A gateway may respond with 404 while no replica is ready.
    const { message, outcome } = await response.json();
    if (!outcome || response.status >= 500) throw new Error(response.status);
    if (response.status === 409) return "This click may have been counted, but its number is lost.";
    throw new Refusal(message);
  }
  auth.forbidden.delete(withCounter("fetch", name)); // the client may have been granted permission since
  return `Yours is ${formatNumber((await response.json()).value)}.`;
}

async function submitIncrement(name) {
  const key = crypto.getRandomValues(new Uint32Array(4)).join("-"); // randomUUID needs HTTPS
  let refusalText = "This click was refused";
  for (isCounting = true; isCounting; ) {
    try {
      setText("message", await increment(name, key));
      isCounting = false;
    } catch (error) {
      if (error instanceof Refusal) {
        setText("message", `${refusalText}: ${error.message}`);
        isCounting = false;
      } else {
        refusalText = "This click may have been counted, but its retry was refused";
        setText("message", "No response yet. Retrying. The click will be counted only once.");
        await sleep(INTERVAL);
      }
    }
  }
}

document.querySelector("form").addEventListener("submit", (event) => {
  event.preventDefault();
  const isDoubleClick = event.timeStamp - lastClick < DOUBLE_CLICK_INTERVAL;
  lastClick = event.timeStamp;
  if (isDoubleClick || isCounting) return;
  if ($("name").reportValidity()) submitIncrement($("name").value);
  else setText("message", `Not counted: a counter's name has ${$("name").title}.`);
});

poll();
