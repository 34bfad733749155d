// All topics of the cluster: live rates, backlogs, and blocked subscriptions. A partitioned topic is one row.
import * as blocked from "./blocked.js";
import { sparkline } from "./chart.js";
import { createDialog } from "./create_topic.js";
import { h, render } from "./dom.js";
import * as format from "./format.js";
import { live } from "./live.js";
import { namespacesAll } from "./namespaces.js";
import { shownNameOf } from "./subscription_kinds.js";
import { summariesLoad } from "./summaries.js";
import { table } from "./table.js";
import { addressOf, split } from "./topic_names.js";
import { BACKLOG_UNIT, gapsDraw, tilesDraw, waitingDraw } from "./widgets.js";

const STEP = 100, MOST = 1000, TYPING_MS = 250;
const NAMESPACE = /^[^/\s]+\/[^/\s]+$/;

// LIVE RATES: the broker's own are averages of a minute. Between two answers the counters say what happened now.

export class Rates {
    constructor() {
        this.before = new Map();
    }

    add(rows) {
        const now = performance.now(), seen = new Map();
        for (const row of rows) {
            const old = this.before.get(row.topic), seconds = old ? (now - old.now) / 1000 : 0;
            const isUsable = seconds > 0.5 && row.msgInCounter >= old.msgInCounter && row.msgOutCounter >= old.msgOutCounter;
            row.in = isUsable ? (row.msgInCounter - old.msgInCounter) / seconds : row.msgRateIn;
            row.out = isUsable ? (row.msgOutCounter - old.msgOutCounter) / seconds : row.msgRateOut;
            seen.set(row.topic, { now, msgInCounter: row.msgInCounter, msgOutCounter: row.msgOutCounter });
        }
        this.before = seen;
    }
}

// Figures of all topics that match, also of those that are not shown.
function totalsDraw({ totals }) {
    return tilesDraw([["In msg/s", format.rate(totals.in)], ["Out msg/s", format.rate(totals.out)], ["Backlog", format.count(totals.msgBacklog)], ["Stored", format.bytes(totals.storageSize)]]);
}

// THE TABLE

export function topicLink(row) {
    return h("span", { class: "line" }, h("a", { class: "cut", href: addressOf(row.topic), title: row.topic }, split(row.topic)?.local ?? row.topic),
        row.partitions ? h("span", { class: "badge", title: `${format.plural(row.partitions, "partition")} loaded` }, `× ${format.count(row.partitions)}`) : null);
}

function nameCell(row) {
    return [topicLink(row), h("span", { class: "space only-narrow" }, split(row.topic)?.space)];
}

function blockedCell({ blocked: why, topic }) {
    return why ? h("span", { class: "line" }, blocked.tagOf(why, topic), h("span", { class: "cut weak", title: why.subscription }, shownNameOf(why.subscription))) : null;
}

const columns = [
    { key: "topic", title: "Topic", sort: "topic", name: "name", cell: nameCell },
    { title: "Namespace", minor: true, name: "weak", cell: (row) => split(row.topic)?.space },
    { title: "In msg/s", sort: "msgRateIn", isNumber: true, cell: (row) => format.rate(row.in) },
    { title: "Out msg/s", sort: "msgRateOut", isNumber: true, cell: (row) => format.rate(row.out) },
    { title: "", minor: true, hint: "Messages in, during the last hour", cell: (row) => sparkline(row.msgRateInHistory, "Rate of messages in") },
    { title: "Backlog", sort: "msgBacklog", isNumber: true, hint: "What subscriptions have not acknowledged", cell: (row) => format.count(row.msgBacklog) },
    { title: "", minor: true, hint: "Backlog, during the last hour", cell: (row) => sparkline(row.msgBacklogHistory, "Backlog", 3) },
    { title: "Blocked subscription", name: "blocked", hint: "The subscription with the largest backlog of those that are blocked", cell: blockedCell },
    { title: "Stored", sort: "storageSize", isNumber: true, minor: true, cell: (row) => format.bytes(row.storageSize) },
    { title: "Subs", sort: "subscriptions", isNumber: true, minor: true, hint: "Subscriptions", cell: (row) => format.count(row.subscriptions) },
    { title: "Prod", sort: "producers", isNumber: true, minor: true, hint: "Producers", cell: (row) => format.count(row.producers) },
    { title: "Cons", sort: "consumers", isNumber: true, minor: true, hint: "Consumers", cell: (row) => format.count(row.consumers) },
];

function emptyText(wish) {
    if (wish.blocked) return "No subscription is blocked.";
    if (wish.search) return `No topic has “${wish.search}” in its name.`;
    return "No topics yet. A topic is created when the first producer or consumer connects, or with the button above.";
}

function faultDraw(wish, error) {
    if (error?.status !== 401 || wish.namespace) return waitingDraw(error);
    return h("div", { class: "empty" }, "Your role may not list the topics of all namespaces. Choose a namespace above.");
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
            "Blocked or without consumer", counts ? h("span", { class: "badge" }, format.count(counts.blockedCount)) : null),
        h("label", { class: "check" }, h("input", { type: "checkbox", checked: wish.system, onchange: (event) => change({ system: event.target.checked }) }), "System topics"));
}

function footer(wish, answer, change) {
    const hidden = answer.matchedCount - answer.topics.length;
    if (hidden <= 0) return h("p", { class: "hint" }, format.plural(answer.matchedCount, "topic"));
    return h("p", { class: "hint" }, `${format.count(answer.topics.length)} of ${answer.isEstimate ? "up to " : ""}${format.plural(answer.matchedCount, "topic")}. `,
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
            h("div", { class: "head" }, h("h1", null, "Topics"), h("span", { class: "actions" }, h("button", { class: "main", onclick: () => createDialog(wish.namespace) }, "Create topic…"))),
            filters(wish, namespaces, answer, change),
            gapsDraw(answer),
            answer?.matchedCount ? totalsDraw(answer) : null,
            answer ? [h("div", { class: "topics" }, table(columns, answer.topics, (row) => row.topic, order, emptyText(wish))), footer(wish, answer, change)] : faultDraw(wish, fault),
            answer?.totals.msgBacklog ? h("p", { class: "hint" }, BACKLOG_UNIT) : null);
    }

    // For most roles the refusal of all namespaces is a state of the page, not a failure.
    const load = () => summariesLoad({ ...wish, history: true }).catch((error) => (error.status === 401 && !wish.namespace ? error : Promise.reject(error)));
    const updates = live(load, (result, error) => {
        [answer, fault] = result instanceof Error ? [null, result] : [result, error];
        if (answer) rates.add([answer.totals, ...answer.topics]);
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
