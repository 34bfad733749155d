// MQTT: the sessions, retained messages and rules of a namespace, one device, and the shards.
import { ask, get, getIfAllowed } from "./api.js";
import { listenerRoute } from "./brokers.js";
import { fromBase64, payloadText, plain } from "./decode.js";
import { openDialog } from "./dialog.js";
import { h, render } from "./dom.js";
import * as format from "./format.js";
import { live } from "./live.js";
import * as notice from "./notice.js";
import { table } from "./table.js";
import { addressOf } from "./topic_names.js";
import { addressField, pageLink, tilesDraw, waitingDraw } from "./widgets.js";

const ROOT = "../v3/mqtt", INTERVAL_MS = 5000, NO_LISTENER = 405;
const STATE_COLORS = { upToDate: "good", notAcknowledging: "warn", notReading: "warn", unclaimed: "warn" };
const PROTOCOLS = { 3: "3.1", 4: "3.1.1", 5: "5.0" };

const stateDraw = ({ state }) => h("span", { class: `tag ${STATE_COLORS[state] ?? ""}` }, format.words(state));
const findingsDraw = (findings) => h("div", null, findings.map(({ text }) => h("div", { class: "notice waiting" }, h("p", null, text))));
const countColumn = (title, key, minor) => ({ title, minor, isNumber: true, cell: (row) => format.count(row[key]) });
const routeOf = (namespace, last, query) => listenerRoute("mqtt", namespace, last, query);

function deletionDialog({ title, name, warning, action, route, done }, finished) {
    openDialog(() => ({
        title, action, isDanger: true,
        body: [h("p", null, h("code", null, name)), h("p", null, warning, " ", h("b", null, "This cannot be undone."))],
        run: () => ask("DELETE", route).then(() => done),
    }), finished);
}

// THE TABS OF A NAMESPACE

const nextDraw = (query, after) => (after ? h("p", { class: "hint" }, h("a", { href: pageLink("mqtt", { ...query, after }) }, "Next page")) : null);
const sortedBy = (rows, key) => [...rows].sort((a, b) => a[key].localeCompare(b[key], "en", { numeric: true }));

function sessionsDraw({ sessions, next }, query) {
    const columns = [
        { title: "Client id", name: "name", cell: (one) => h("a", { href: pageLink("device", { namespace: query.namespace, name: one.clientId }) }, one.clientId) },
        { title: "State", cell: stateDraw },
        { title: "Since", minor: true, hint: "The last connect or disconnect", cell: (one) => format.ago(one.sinceTimestamp) },
        { title: "Role", minor: true, cell: (one) => one.role ?? "–" },
        { title: "Address", minor: true, cell: (one) => one.address ?? "–" },
        countColumn("Filters", "subscriptionCount", true), countColumn("In flight", "inFlight", true), countColumn("Waiting", "waiting"),
    ];
    return [table(columns, sortedBy(sessions, "clientId"), (one) => one.clientId, {}, "No session was found."), nextDraw(query, next),
            query.search && !sessions.length ? h("p", null, h("a", { href: pageLink("device", { namespace: query.namespace, name: query.search }) }, "Why has this device no session?")) : null];
}

async function payloadDialog(namespace, topic) {
    const { payload = "", size } = await get(routeOf(namespace, "retained-message", { topic }));
    const bytes = fromBase64(payload), isCut = bytes.length < size, { text, kind } = isCut ? plain(bytes, true) : payloadText(bytes, null);
    openDialog(() => ({ title: topic, body: [
        h("p", { class: "hint" }, `${isCut ? `The first ${format.bytes(bytes.length)} of ` : ""}${format.bytes(size)}, shown as ${kind}.`), h("pre", { tabindex: 0 }, text),
    ] }));
}

function retainedDraw({ retained, next }, query, refresh) {
    const remove = (topic) => deletionDialog({
        title: "Delete the retained message", name: topic, action: "Delete", route: routeOf(query.namespace, "retained", { topic }),
        warning: "New subscriptions no longer get it. Devices that have it are not told.", done: "The retained message was deleted.",
    }, refresh);
    const columns = [
        { title: "MQTT topic", name: "name", cell: (one) => one.topic },
        { title: "Published", cell: (one) => format.ago(one.publishTimestamp) },
        countColumn("QoS", "qos", true),
        { title: "Stored", isNumber: true, minor: true, cell: (one) => format.bytes(one.storedBytes) },
        { title: "", isNumber: true, name: "verbs", cell: (one) => [
            h("button", { class: "quiet", onclick: () => payloadDialog(query.namespace, one.topic).catch((error) => notice.failed("done", error)) }, "Payload"),
            h("button", { class: "quiet", onclick: () => remove(one.topic) }, "Delete…")] },
    ];
    return [table(columns, sortedBy(retained, "topic"), (one) => one.topic, {}, "No retained message was found."), nextDraw(query, next)];
}

const filtersColumn = (title, key) => ({ title, cell: (one) => one[key]?.map((filter) => h("div", null, filter)) ?? "–" });
const ruleColumns = [
    { title: "MQTT topics", name: "name", cell: (one) => one.filter },
    { title: "Data topic", name: "name", cell: (one) => one.topic },
    { title: "Direction", cell: (one) => one.direction ?? "both" },
    { title: "Ordered by", minor: true, cell: (one) => (one.orderBy?.length ? `level ${one.orderBy.join(", ")}` : "whole name") },
];
const patternColumns = [
    { title: "Role", cell: (one) => one.role }, { title: "Client id", cell: (one) => one.clientId ?? "any" },
    filtersColumn("May publish", "publish"), filtersColumn("May subscribe", "subscribe"), filtersColumn("Denied", "deny"),
];
const sourceColumns = [
    { title: "Topic", name: "name", cell: (one) => h("a", { href: addressOf(one.topic) }, one.topic) },
    { title: "State", cell: (one) => one.failure ?? (one.retired ? "read to its end, without a rule" : "read") },
];

function rulesDraw({ rules, patterns, stats }) {
    return [
        table(ruleColumns, [...rules, { filter: rules.length ? "all others" : "all", topic: "mqtt" }], () => null),
        h("h2", null, "Permissions"),
        table(patternColumns, patterns ?? [], () => null, {}, patterns ? "The list is empty, so only superusers connect." : "Without patterns, the grants on the data topics decide."),
        h("p", { class: "hint" }, "The first match decides. ", h("code", null, "geminga admin mqtt"), " changes rules and permissions."),
        h("h2", null, "Topics that devices receive from"),
        table(sourceColumns, stats.dataTopics, (one) => one.topic, {}, "No device has used this namespace."),
    ];
}

const shardColumns = [
    { title: "Shard", cell: (one) => one.shard },
    { title: "Broker", cell: (one) => one.broker ?? h("span", { class: "fault" }, one.failure) },
    countColumn("Sessions", "sessions"), countColumn("Connected", "connected", true), countColumn("Messages in inboxes", "inboxMessages", true),
    { title: "Log", isNumber: true, minor: true, cell: (one) => format.bytes(one.logBytes) },
];

function shardsDraw({ shards }) {
    return table(shardColumns, shards ?? [], (one) => one.shard, {}, "All namespaces share the shards, so only superusers see them.");
}

const tabs = {
    sessions: { title: "Sessions", draw: sessionsDraw, search: "Client id begins with", load: ({ namespace, search, after }) => get(routeOf(namespace, "sessions", { prefix: search, after })) },
    retained: { title: "Retained", draw: retainedDraw, search: "Filter, such as fleet/#", load: ({ namespace, search, after }) => get(routeOf(namespace, "retained", { filter: search, after })) },
    rules: { title: "Rules", draw: rulesDraw, load: async ({ namespace }) => ({ rules: await get(routeOf(namespace, "rules")), patterns: await get(routeOf(namespace, "permissions")) }) },
    shards: { title: "Shards", draw: shardsDraw, load: () => getIfAllowed(`${ROOT}/shards`, {}) },
};

function totalsDraw(stats) {
    const titles = { sessions: "Sessions", connected: "Connected", subscriptions: "Subscriptions", inboxMessages: "Messages in inboxes", retained: "Retained messages" };
    return [tilesDraw(Object.entries(titles).map(([key, title]) => [title, format.count(stats[key])])), findingsDraw(stats.findings)];
}

export function mqttPage(root, address) {
    const query = { namespace: "", search: "", after: "", ...Object.fromEntries(address) };
    const tab = Object.hasOwn(tabs, query.tab) ? tabs[query.tab] : tabs.sessions;
    async function load() {
        query.namespace ||= (await getIfAllowed(`${ROOT}/shards`))?.namespaces[0] ?? "public/default";
        try {
            const [stats, content] = await Promise.all([get(routeOf(query.namespace, "stats")), tab.load(query)]);
            return { ...content, stats };
        } catch (error) {
            if (error.status === NO_LISTENER) return { fault: error };
            throw error;
        }
    }
    const draw = (result, error) => render(root, h("h1", null, "MQTT"),
        h("div", { class: "filters" }, addressField("mqtt", query, "namespace", "Namespace"), tab.search ? addressField("mqtt", query, "search", tab.search) : null),
        h("div", null, result?.stats ? totalsDraw(result.stats) : null),
        h("div", { class: "tabs" }, Object.entries(tabs).map(([name, one]) =>
            h("a", { href: pageLink("mqtt", { namespace: query.namespace, tab: name }), "aria-current": one === tab ? "page" : null }, one.title))),
        result?.stats ? tab.draw(result, query, () => updates.now()) : waitingDraw(result?.fault ?? error));
    const updates = live(load, draw, INTERVAL_MS);
    draw(null);
    return updates.stop;
}

// ONE DEVICE

const subscriptionColumns = [
    { title: "Filter", name: "name", cell: (one) => one.filter },
    { title: "Options", cell: (one) => ["noLocal", "retainAsPublished", "sendingRetained"].filter((key) => one[key]).map(format.words).join(", ") || "–" },
    countColumn("QoS", "qos"),
];

function sessionDraw(session, topic) {
    const facts = [
        [session.connected ? "Connected" : "Disconnected", format.ago(session.sinceTimestamp)], ["Address", session.address], ["Role", session.role],
        ["MQTT version", PROTOCOLS[session.protocolLevel]], ["Will", session.willTopic], ["Shard", String(session.shard)],
        ["Session ends", session.expirySeconds ? `${format.duration(session.expirySeconds * 1000)} after the connection` : session.expirySeconds === 0 ? "with the connection" : "never"],
    ];
    return [
        tilesDraw([["State", stateDraw(session)], ["Waiting", format.count(session.waiting)], ["In flight", format.count(session.inFlight)], ["Inbox", format.bytes(session.inboxBytes)]]),
        h("dl", { class: "facts" }, facts.filter(([, value]) => value).map(([title, value]) => [h("dt", null, title), h("dd", null, value)])),
        h("h2", null, topic && session.subscriptions.length ? "Subscriptions that match the topic" : "Subscriptions"),
        table(subscriptionColumns, session.otherSubscriptions ?? session.subscriptions, (one) => one.filter, {}, "There is none."),
    ];
}

export function devicePage(root, address) {
    const query = { namespace: "", name: "", topic: "", role: "", ...Object.fromEntries(address) }, { namespace, name, topic, role } = query;
    const end = () => deletionDialog({
        title: "End the session", name, action: "End session", route: routeOf(namespace, "session", { clientId: name }), done: "The session was ended.",
        warning: "The device is disconnected and its will is published. Its subscriptions and waiting messages are discarded, and so is the backlog of a shared group whose last member it is. It may connect again.",
    }, () => updates.now());
    const draw = (result, error) => render(root,
        h("div", { class: "head" }, h("div", null, h("p", { class: "path" }, h("a", { href: pageLink("mqtt", { namespace }) }, `MQTT in ${namespace}`)), h("h1", null, name)),
            result?.session ? h("span", { class: "actions" }, h("button", { onclick: end }, "End session…")) : null),
        h("div", { class: "filters" }, addressField("device", query, "topic", "MQTT topic that it should get"),
            role || (result && !result.session) ? addressField("device", query, "role", "Its user or role") : null),
        result ? [findingsDraw(result.findings), result.session ? sessionDraw(result.session, topic) : null] : waitingDraw(error));
    const updates = live(() => get(routeOf(namespace, "why", { clientId: name, topic, role })), draw, INTERVAL_MS);
    draw(null);
    return updates.stop;
}
