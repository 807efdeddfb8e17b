// Reads `/status` once a second, and shows it. The button sends an increment.

const INTERVAL = 1000; // ms between two requests
const TIMEOUT = 4000; // ms to wait for an answer
const CHART_PERIOD = 300; // s that the chart shows
const DOUBLE_CLICK_INTERVAL = 500; // ms after a click in which another one is ignored

// Requests go to paths beside the page's own, because an ingress may serve the page under any path, with or without a
// slash at its end.
const BASE_URL = location.origin + location.pathname.replace(/\/?$/, "/");

const $ = (id) => document.getElementById(id);
const { format } = new Intl.NumberFormat("en", { maximumFractionDigits: 1 });
const formatNumber = (value) => (value == null ? "–" : format(value));
const setText = (id, text) => {
  const element = $(id);
  if (element.textContent !== text) element.textContent = text; // a screen reader reads each change
};
const sleep = (time) => new Promise((resolve) => setTimeout(resolve, time));

async function getJson(address) {
  const response = await fetch(`${BASE_URL}${address}`, { signal: AbortSignal.timeout(TIMEOUT) });
  if (!response.ok) throw new Error(response.status);
  return response.json();
}

// The field has the counter's name, and is empty for the counter without a name. The name also stands after a # in the
// page's address, so people can bookmark it.

const withCounter = (path, name) => (name ? `${path}/${name}` : path);

function showNameOfAddress() {
  $("name").value = location.hash.slice(1);
}

showNameOfAddress();
addEventListener("hashchange", showNameOfAddress);
$("name").addEventListener("change", ({ target }) => target.reportValidity() && (location.hash = target.value));
$("name").addEventListener("input", async ({ target }) => {
  setText("count", "–");
  const { counters } = await getJson(`counters?prefix=${encodeURIComponent(target.value)}`);
  $("names").replaceChildren(...counters.map(({ name }) => new Option(name)));
});

// The state of the system

function showStatus({ troubles, rates, pod, node, replicas, members, backup, epoch, controller }) {
  document.body.classList.remove("unreachable");
  showState(troubles);
  showRates(rates);
  $("replicas").replaceChildren(
    ...replicas.map((replica) => {
      // The names of all pods begin in the same way.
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
  setText("epoch", formatNumber(epoch));
  setText("controller", controller ?? "not known");
}

async function showCount(status) {
  const { value: name, validity } = $("name");
  if (!validity.valid) return setText("count", "–");
  const count = name ? (await getJson(withCounter("fetch", name)).catch(() => null))?.value : status.count;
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
  setText("peak", peak ? `at its peak ${formatNumber(peak)}` : "");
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
      showStatus(status);
      failures = 0;
      await showCount(status);
    } catch {
      // A single failure may come from a replica that has just stopped. The next connection reaches another one.
      if (++failures > 1) {
        document.body.classList.add("unreachable");
        showState(["The counter does not answer. This page goes on asking."]);
      }
    }
  }
}

// The button. An increment is repeated with the same key until there is an answer, so it counts once.

let isCounting = false;
let lastClick = -Infinity;

async function increment(name, key) {
  const response = await fetch(`${BASE_URL}${withCounter("increment", name)}`, {
    method: "POST",
    headers: { "Idempotency-Key": key },
    signal: AbortSignal.timeout(TIMEOUT),
  });
  if (response.status === 409) return "This click may have been counted, but its number is lost.";
  if (response.status >= 400 && response.status < 500) {
    // A proxy's error is not JSON.
    const { message } = await response.json().catch(() => ({}));
    return `This click was refused: ${message ?? `error ${response.status}`}`;
  }
  if (!response.ok) throw new Error(response.status);
  return `Yours is ${formatNumber((await response.json()).value)}.`;
}

async function submitIncrement(name) {
  const key = crypto.getRandomValues(new Uint32Array(4)).join("-"); // randomUUID needs HTTPS
  for (isCounting = true; isCounting; ) {
    try {
      setText("message", await increment(name, key));
      isCounting = false;
    } catch {
      setText("message", "No answer yet. Asking again: it is counted once.");
      await sleep(INTERVAL);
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
