// All topics of the cluster: live rates, backlogs, and blocked subscriptions. Each broker searches and sorts its own topics and
// sends only the first rows, so that a hundred thousand topics cost this page nothing.
import { get, path } from "./api.js";
import * as blocked from "./blocked.js";
import { History, sparkline } from "./chart.js";
import { h, render } from "./dom.js";
import * as format from "./format.js";
import { live } from "./live.js";
import { namespacesAll } from "./namespaces.js";
import { table } from "./table.js";
import { addressOf, split } from "./topic_names.js";

const STEP = 100, MOST = 1000, TYPING_MS = 250;
const NAMESPACE = /^[^/\s]+\/[^/\s]+$/;

// ASKING THE BROKERS

async function ask(wish, broker) {
    const query = new URLSearchParams({ search: wish.search, sort: wish.sort, limit: wish.limit });
    if (wish.blocked) query.set("state", "blocked");
    if (wish.system) query.set("includeSystemTopic", "true");
    if (broker) query.set("broker", broker);
    const [tenant, namespace] = wish.namespace.split("/");
    const place = namespace ? path`namespaces/${tenant}/${namespace}/topicSummaries?` : "broker-stats/topic-summaries?";
    return get(place + query);
}

// The first answer names the other brokers. One that does not answer is named instead of its topics.
async function askAll(wish) {
    const first = await ask(wish);
    const others = (first.brokers ?? []).filter((id) => id !== first.broker);
    const answers = await Promise.all(others.map((id) => ask(wish, id).catch(() => ({ missing: id }))));
    return merge(wish, [first, ...answers]);
}

function merge(wish, answers) {
    const rows = new Map();  // a topic that is moving may be in two answers
    const totals = {}, sums = { topicCount: 0, matchedCount: 0, blockedCount: 0 };
    for (const answer of answers) {
        for (const row of answer.topics ?? []) rows.set(row.topic, { ...row, broker: answer.broker });
        for (const name of Object.keys(sums)) sums[name] += answer[name] ?? 0;
        for (const [name, value] of Object.entries(answer.totals ?? {})) totals[name] = (totals[name] ?? 0) + value;
    }
    const sorted = [...rows.values()].sort((a, b) => (wish.sort !== "topic" && b[wish.sort] - a[wish.sort]) || (a.topic < b.topic ? -1 : 1));
    return { ...sums, totals: { ...totals, topic: "" }, topics: sorted.slice(0, wish.limit), missing: answers.filter((answer) => answer.missing).map((answer) => answer.missing) };
}

// LIVE RATES: the broker's own are averages of a minute. Between two answers the counters say what happened now.

class Rates {
    constructor() {
        this.before = new Map();
        this.rates = new History();
        this.backlogs = new History();
    }

    add(rows) {
        const now = performance.now(), seen = new Map();
        for (const row of rows) {
            const old = this.before.get(row.topic), seconds = old ? (now - old.now) / 1000 : 0;
            const isUsable = seconds > 0.5 && row.msgInCounter >= old.msgInCounter && row.msgOutCounter >= old.msgOutCounter;
            row.in = isUsable ? (row.msgInCounter - old.msgInCounter) / seconds : row.msgRateIn;
            row.out = isUsable ? (row.msgOutCounter - old.msgOutCounter) / seconds : row.msgRateOut;
            row.rates = this.rates.add(row.topic, isUsable ? row.in : NaN);
            row.backlogs = this.backlogs.add(row.topic, row.msgBacklog);
            seen.set(row.topic, { now, msgInCounter: row.msgInCounter, msgOutCounter: row.msgOutCounter });
        }
        this.before = seen;
        this.rates.keep(seen);
        this.backlogs.keep(seen);
    }
}

// Figures of all topics that match, also of those that are not shown.
function totalsDraw({ totals }) {
    const figure = (title, value, series) => h("div", null, h("dt", null, title), h("dd", null, value, series ? sparkline(series, title) : null));
    return h("dl", { class: "figures" },
        figure("In msg/s", format.rate(totals.in), totals.rates), figure("Out msg/s", format.rate(totals.out)),
        figure("Backlog", format.count(totals.msgBacklog), totals.backlogs), figure("Stored", format.bytes(totals.storageSize)),
        figure("Producers", format.count(totals.producers)), figure("Consumers", format.count(totals.consumers)));
}

// THE TABLE

function nameCell(row) {
    const name = split(row.topic);
    return [h("a", { href: addressOf(row.topic), title: row.topic }, name?.local ?? row.topic),
            name?.domain === "persistent" ? null : h("span", { class: "weak" }, " non-persistent"),
            h("span", { class: "space only-narrow" }, name?.space),
            row.blocked ? h("span", { class: "only-narrow" }, blockedCell(row)) : null];
}

function blockedCell({ blocked: why }) {
    if (!why) return null;
    return h("span", { class: "tag bad", title: blocked.adviceOf(why.reason) }, h("b", null, why.subscription), ` ${blocked.titleOf(why.reason)}`);
}

const columns = [
    { key: "topic", title: "Topic", sort: "topic", name: "name", cell: nameCell },
    { title: "Namespace", minor: true, name: "weak", cell: (row) => split(row.topic)?.space },
    { title: "In msg/s", sort: "msgRateIn", isNumber: true, cell: (row) => format.rate(row.in) },
    { title: "Out msg/s", sort: "msgRateOut", isNumber: true, cell: (row) => format.rate(row.out) },
    { title: "", minor: true, hint: "Messages in, since this page is open", cell: (row) => sparkline(row.rates, "Rate of messages in") },
    { title: "Backlog", sort: "msgBacklog", isNumber: true, hint: "Entries that subscriptions have not acknowledged", cell: (row) => format.count(row.msgBacklog) },
    { title: "", minor: true, hint: "Backlog, since this page is open", cell: (row) => sparkline(row.backlogs, "Backlog") },
    { title: "Blocked subscription", name: "blocked", minor: true, hint: "The subscription with the largest backlog of those that are blocked", cell: blockedCell },
    { title: "Stored", sort: "storageSize", isNumber: true, minor: true, cell: (row) => format.bytes(row.storageSize) },
    { title: "Subs", sort: "subscriptions", isNumber: true, minor: true, hint: "Subscriptions", cell: (row) => format.count(row.subscriptions) },
    { title: "Prod", sort: "producers", isNumber: true, minor: true, hint: "Producers", cell: (row) => format.count(row.producers) },
    { title: "Cons", sort: "consumers", isNumber: true, minor: true, hint: "Consumers", cell: (row) => format.count(row.consumers) },
];

function emptyText(wish) {
    if (wish.blocked) return "No subscription is blocked.";
    if (wish.search) return `No topic has “${wish.search}” in its name.`;
    return "No topics yet. A topic is created when the first producer or consumer connects, or with: geminga admin topics create NAME";
}

// THE PAGE

function wishOf(query) {
    const sort = query.get("sort");
    return {
        search: query.get("search") ?? "",
        namespace: NAMESPACE.test(query.get("namespace") ?? "") ? query.get("namespace") : "",
        sort: columns.some((column) => column.sort === sort) ? sort : "msgBacklog",
        blocked: query.get("blocked") === "1",
        system: query.get("system") === "1",
        limit: Math.min(MOST, Number(query.get("limit")) || STEP),
    };
}

// Keeps the address in step with what is shown, so that it can be shared and opened again.
function addressKeep(wish) {
    const query = new URLSearchParams();
    for (const name of ["search", "namespace"]) if (wish[name]) query.set(name, wish[name]);
    if (wish.sort !== "msgBacklog") query.set("sort", wish.sort);
    for (const name of ["blocked", "system"]) if (wish[name]) query.set(name, "1");
    if (wish.limit !== STEP) query.set("limit", wish.limit);
    history.replaceState(null, "", `#/topics${String(query) && `?${query}`}`);
}

function filters(wish, namespaces, counts, change) {
    const typed = (event) => change({ search: event.target.value }, TYPING_MS);
    const chosen = (event) => {
        const value = event.target.value.trim();
        event.target.setCustomValidity(!value || NAMESPACE.test(value) ? "" : "Write it as tenant/namespace.");
        if (event.target.reportValidity()) change({ namespace: value });
    };
    return h("form", { class: "filters", role: "search", onsubmit: (event) => event.preventDefault() },
        h("input", { type: "search", id: "search", value: wish.search, placeholder: "Search topics", "aria-label": "Search topics", autocomplete: "off", spellcheck: "false", oninput: typed }),
        h("input", { id: "namespace", list: "namespaces", value: wish.namespace, placeholder: "All namespaces", "aria-label": "Namespace", autocomplete: "off", spellcheck: "false", onchange: chosen }),
        h("datalist", { id: "namespaces" }, namespaces.map((name) => h("option", { value: name }))),
        h("label", { class: "check" }, h("input", { type: "checkbox", id: "blocked", checked: wish.blocked, onchange: (event) => change({ blocked: event.target.checked }) }),
            "Blocked", counts ? h("span", { class: counts.blockedCount ? "badge bad" : "badge" }, format.count(counts.blockedCount)) : null),
        h("label", { class: "check" }, h("input", { type: "checkbox", checked: wish.system, onchange: (event) => change({ system: event.target.checked }) }), "System topics"));
}

function footer(wish, answer, change) {
    const hidden = answer.matchedCount - answer.topics.length;
    if (hidden <= 0) return h("p", { class: "hint" }, format.plural(answer.matchedCount, "topic"));
    return h("p", { class: "hint" }, `${format.count(answer.topics.length)} of ${format.plural(answer.matchedCount, "topic")}. `,
        wish.limit < MOST ? h("button", { onclick: () => change({ limit: Math.min(MOST, wish.limit * 2) }) }, "Show more") : "Search to see the others.");
}

export function topicsPage(root, query) {
    const wish = wishOf(query), rates = new Rates();
    let namespaces = [], answer = null, fault = null, waiting = 0;

    function change(more, delay = 0) {
        Object.assign(wish, more);
        addressKeep(wish);
        clearTimeout(waiting);
        waiting = setTimeout(updates.now, delay);
    }

    function draw() {
        const order = { sort: wish.sort, onSort: (sort) => change({ sort }) };
        render(root,
            h("h1", null, "Topics"),
            filters(wish, namespaces, answer, change),
            answer?.missing.length ? h("p", { class: "notice waiting" }, `No answer from ${answer.missing.join(", ")}: the topics of this broker are not in the list.`) : null,
            !answer && !fault ? h("div", { class: "empty" }, "Asking the brokers…") : null,
            answer?.matchedCount ? totalsDraw(answer) : null,
            answer ? [table(columns, answer.topics, (row) => row.topic, order, emptyText(wish)), footer(wish, answer, change)] : null,
            fault ? h("div", { class: "empty" }, "Your role may not list the topics of all namespaces. Choose a namespace above.") : null);
    }

    const updates = live(() => askAll(wish), (result, error) => {
        fault = error?.status === 401 && !wish.namespace;
        answer = result;
        if (result) rates.add([result.totals, ...result.topics]);
        draw();
    });
    namespacesAll().then((names) => {
        namespaces = names;
        if (answer) draw();
    }, () => {});
    draw();
    return () => {
        clearTimeout(waiting);
        updates.stop();
        answer = null;  // or a late list of namespaces would draw over the next page
    };
}
