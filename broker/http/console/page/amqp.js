// AMQP: the queues, exchanges, bindings, policies, connections and channels of a vhost.
import { bindingDialog, exchangeDialog, importDialog, publishDialog, queueDialog, vhostDialog } from "./amqp_actions.js";
import { messagesDialog } from "./amqp_letters.js";
import { ask, get, getIfAllowed } from "./api.js";
import { listenerRoute } from "./brokers.js";
import { longsKept } from "./decode.js";
import { openDialog } from "./dialog.js";
import { h, render } from "./dom.js";
import * as format from "./format.js";
import { live } from "./live.js";
import { table } from "./table.js";
import { addressOf } from "./topic_names.js";
import { tag, tilesDraw } from "./widgets.js";

const ROOT = "../v3/amqp", INTERVAL_MS = 5000, NO_LISTENER = 405;

const link = (query) => `#/amqp?${new URLSearchParams(query)}`;
// A blank at the beginning or end is visible only between quotes.
const shownName = (name) => (name === name.trim() ? name : `“${name}”`);
const exchangeName = (name) => shownName(name) || "(default)";
const rateOf = (row, key) => format.rate(row.message_stats?.[`${key}_details`]?.rate);
const countColumn = (title, key, minor) => ({ title, minor, sort: key, isNumber: true, cell: (row) => format.count(row[key]) });
const rateColumn = (title, key, minor) => ({ title, minor, sort: `message_stats.${key}_details.rate`, isNumber: true, cell: (row) => rateOf(row, key) });
const routeOf = (namespace, last, query) => listenerRoute("amqp", namespace, last, query);

function settingsDraw(settings, policy) {
    const pairs = Object.entries(settings).filter(([name]) => name !== "x-queue-type");
    if (policy) pairs.push(["policy", policy]);
    return pairs.length ? pairs.map(([name, value]) => h("div", null, `${name}: ${JSON.stringify(value)}`)) : "–";
}

const settingsColumn = { title: "Arguments", minor: true, cell: (one) => settingsDraw(one.arguments, one.policy) };

function queueNameDraw(queue) {
    return [
        queue.topic ? h("a", { href: addressOf(queue.topic) }, shownName(queue.name)) : shownName(queue.name),
        queue.topic ? null : tag(queue.exclusive ? "exclusive" : "in memory"),
        queue.state === "down" ? tag("does not answer", "bad") : null,
        queue.state === "counting" ? tag("counting its messages", "warn") : null,
    ];
}

// An action is about one row: {verb, open(namespace, row, refresh), isFor(row)}. These ones are a DELETE request.
function removal({ verb, noun, last, queryOf = ({ name }) => ({ name }), nameOf = ({ name }) => name, needsName, warning, done, isFor }) {
    const open = (namespace, row, refresh) => openDialog(() => ({
        title: `${verb} the ${noun}`, action: verb, isDanger: true, confirm: needsName ? nameOf(row) : null,
        body: [h("p", null, h("code", null, nameOf(row))), h("p", null, warning)],
        run: () => ask("DELETE", routeOf(namespace, last, queryOf(row))).then(() => done),
    }), refresh);
    return { verb: `${verb}…`, open, isFor };
}

// Bindings of a headers exchange differ only in their arguments.
function bindingText({ source, destination, routing_key: key, arguments: settings }) {
    return [`${source} → ${destination}`, key && `(${key})`, Object.keys(settings).length && JSON.stringify(settings)].filter(Boolean).join(" ");
}

const isShared = (queue) => !queue.exclusive, holdsMessages = (queue) => isShared(queue) && queue.type !== "stream";
const PEEK = { verb: "Messages", open: (namespace, queue) => messagesDialog(namespace, queue.name), isFor: holdsMessages };
const PURGE = removal({ verb: "Purge", noun: "queue", last: "contents", needsName: true, done: "The queue was purged.", isFor: holdsMessages,
                        warning: "Its ready messages are deleted. Unacknowledged ones stay. This cannot be undone." });
const DELETE = removal({ verb: "Delete", noun: "queue", last: "queue", needsName: true, done: "The queue was deleted.", isFor: isShared,
                         warning: "Its messages and bindings are deleted, and its consumers are cancelled. This cannot be undone." });
const PUBLISH = { verb: "Publish…", open: (namespace, exchange, refresh) => publishDialog(namespace, exchange.name, refresh), isFor: (exchange) => !exchange.internal };
const DELETE_EXCHANGE = removal({ verb: "Delete", noun: "exchange", last: "exchange", needsName: true, done: "The exchange was deleted.", isFor: ({ name }) => name && !name.startsWith("amq."),
                                  warning: "Its bindings are deleted. A client that publishes to it then loses its channel." });
const UNBIND = removal({ verb: "Delete", noun: "binding", last: "binding", done: "The binding was deleted.", isFor: (binding) => binding.source !== "",
                         queryOf: (one) => ({ source: one.source, [one.destination_type]: one.destination, properties_key: one.properties_key }),
                         nameOf: bindingText, warning: "New messages no longer take this way. Those in queues stay." });
const CLOSE = removal({ verb: "Close", noun: "connection", last: "connection", queryOf: ({ name }) => ({ connection: name }), done: "The connection was closed.",
                        warning: "Its unacknowledged messages are requeued, and its exclusive queues are deleted. The client may connect again." });

const tabs = {
    queues: { title: "Queues", noun: "queue", actions: [PEEK, PURGE, DELETE], add: ["Declare a queue…", queueDialog], columns: [
        { title: "Name", name: "name", sort: "name", cell: queueNameDraw }, settingsColumn,
        countColumn("Ready", "messages_ready"), countColumn("Unacked", "messages_unacknowledged", true), countColumn("Consumers", "consumers", true),
        rateColumn("In/s", "publish", true), rateColumn("Out/s", "deliver_get", true),
    ] },
    exchanges: { title: "Exchanges", noun: "exchange", actions: [PUBLISH, DELETE_EXCHANGE], add: ["Declare an exchange…", exchangeDialog], columns: [
        { title: "Name", name: "name", sort: "name", cell: (one) => [exchangeName(one.name), one.internal ? tag("internal") : null] },
        { title: "Type", cell: (one) => one.type }, settingsColumn, rateColumn("In/s", "publish_in", true), rateColumn("Unroutable/s", "unroutable", true),
    ] },
    bindings: { title: "Bindings", noun: "binding", search: "Destination contains", actions: [UNBIND], add: ["Add a binding…", bindingDialog], columns: [
        { title: "Source", name: "id", cell: (one) => exchangeName(one.source) },
        { title: "Key", name: "id", cell: (one) => shownName(one.routing_key) || "–" },
        { title: "Destination", name: "id", cell: (one) => [shownName(one.destination), one.destination_type === "exchange" ? tag("exchange") : null] },
        settingsColumn,
    ] },
    policies: { title: "Policies", noun: "policy", columns: [
        { title: "Name", sort: "name", cell: (one) => one.name }, { title: "Pattern", cell: (one) => h("code", null, one.pattern) },
        { title: "Applies to", minor: true, cell: (one) => one["apply-to"] },
        { title: "Definition", name: "name", cell: (one) => settingsDraw(one.definition) }, countColumn("Priority", "priority", true),
    ] },
    connections: { title: "Connections", noun: "connection", actions: [CLOSE], columns: [
        { title: "Name", name: "name", sort: "name", cell: (one) => one.name },
        { title: "Client", minor: true, cell: (one) => [one.user_provided_name, one.client_properties.product].find((text) => typeof text === "string") ?? "–" },
        { title: "User", minor: true, cell: (one) => one.user },
        { title: "State", cell: (one) => tag(one.state, one.state === "running" ? "good" : "warn") },
        { title: "Connected", minor: true, cell: (one) => format.ago(one.connected_at) }, countColumn("Channels", "channels", true),
    ] },
    channels: { title: "Channels", noun: "channel", columns: [
        { title: "Name", name: "name", sort: "name", cell: (one) => one.name }, { title: "User", minor: true, cell: (one) => one.user },
        { title: "Mode", minor: true, cell: (one) => (one.transactional ? "transactions" : one.confirm ? "confirms" : "–") },
        countColumn("Consumers", "consumer_count"), countColumn("Prefetch", "prefetch_count", true),
        countColumn("Unacked", "messages_unacknowledged"), countColumn("Unconfirmed", "messages_unconfirmed", true),
    ] },
};

function actionsColumn(tab, namespace, refresh) {
    const button = (action, row) => h("button", { class: "quiet", onclick: () => action.open(namespace, row, refresh) }, action.verb);
    return { title: "", isNumber: true, name: "verbs", cell: (row) => tab.actions.filter((action) => action.isFor?.(row) ?? true).map((action) => button(action, row)) };
}

function listDraw(tab, { items, page, page_count: pages }, query, refresh) {
    const columns = tab.actions ? [...tab.columns, actionsColumn(tab, query.namespace, refresh)] : tab.columns;
    const order = { sort: query.sort, onSort: (sort) => { location.hash = link({ ...query, sort, page: 1 }); } };
    const pageLink = (to, title) => (to >= 1 && to <= pages ? [" ", h("a", { href: link({ ...query, page: to }) }, title)] : null);
    return [
        table(columns, items, (one) => one.name || null, order, `No ${tab.noun} was found.`),
        pages > 1 ? h("p", { class: "hint" }, `Page ${page} of ${pages}.`, pageLink(page - 1, "Previous"), pageLink(page + 1, "Next")) : null,
    ];
}

function totalsDraw(overview) {
    const { object_totals: objects, queue_totals: messages } = overview;
    const figures = [
        ["Queues", format.count(objects.queues)], ["Ready", format.count(messages.messages_ready)], ["Unacknowledged", format.count(messages.messages_unacknowledged)],
        ["Messages in/s", rateOf(overview, "publish")], ["Connections", format.count(objects.connections)], ["Consumers", format.count(objects.consumers)],
    ];
    return tilesDraw(figures);
}

function fieldDraw(query, name, label, list, valueOf = (text) => text) {
    return h("input", { type: "search", "data-key": name, list, value: query[name], placeholder: label, "aria-label": label, spellcheck: "false", onchange(event) {
        location.hash = link({ ...query, [name]: valueOf(event.target.value), page: 1 });
    } });
}

export function amqpPage(root, address) {
    const query = { name: "", sort: "name", page: 1, ...Object.fromEntries(address) };
    query.namespace ||= "public/default";
    const { namespace, name, sort, page } = query, shown = Object.hasOwn(tabs, query.tab) ? query.tab : "queues", tab = tabs[shown];
    let vhosts = null;
    async function load() {
        try {
            const route = routeOf(namespace, shown, { name, page, sort, sort_reverse: sort !== "name" });
            const [overview, list] = await Promise.all([get(routeOf(namespace, "overview")), ask("GET", route, undefined, longsKept)]);
            vhosts ??= await getIfAllowed(`${ROOT}/vhosts?disable_stats=true`, []);
            return { overview, list };
        } catch (error) {
            if (error.status === NO_LISTENER) return { fault: error };
            throw error;
        }
    }
    const refresh = () => updates.now(), isSuperuser = () => vhosts.length > 0;
    const namespaceOf = (text) => vhosts?.find((one) => one.name === text)?.namespace ?? text;
    const actionsDraw = () => h("span", { class: "actions" },
        tab.add ? h("button", { class: "main", onclick: () => tab.add[1](namespace, refresh) }, tab.add[0]) : null,
        isSuperuser() ? h("button", { onclick: vhostDialog }, "Add a vhost…") : null,
        h("button", { onclick: () => importDialog(namespace, isSuperuser(), refresh) }, "Import…"));
    const draw = (result, error) => render(root, h("div", { class: "head" }, h("div", null, h("h1", null, "AMQP")), result?.list ? actionsDraw() : null),
        h("div", { class: "filters" }, fieldDraw(query, "namespace", "Namespace", "vhosts", namespaceOf), fieldDraw(query, "name", tab.search ?? "Name contains"),
            h("datalist", { id: "vhosts" }, vhosts?.map((one) => h("option", { value: one.namespace }, `vhost ${one.name}`)))),
        h("div", null, result?.overview ? totalsDraw(result.overview) : null),
        h("div", { class: "tabs" }, Object.entries(tabs).map(([key, one]) =>
            h("a", { href: link({ namespace, tab: key }), "aria-current": one === tab ? "page" : null }, one.title))),
        result?.list ? listDraw(tab, result.list, query, refresh) : h("div", { class: "empty" }, (result?.fault ?? error)?.message ?? "Asking the broker…"));
    const updates = live(load, draw, INTERVAL_MS);
    draw(null);
    return updates.stop;
}
