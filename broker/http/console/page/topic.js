// One topic: live figures, and a tab for each of its subjects.
import { ask, get } from "./api.js";
import { openDialog } from "./dialog.js";
import { h, render } from "./dom.js";
import * as format from "./format.js";
import { historyDraw, historyLoad } from "./history.js";
import { hasOffsets, kafkaTab } from "./kafka_topic.js";
import { ledgersTab } from "./ledgers.js";
import { live } from "./live.js";
import { messagesTab } from "./messages.js";
import * as notice from "./notice.js";
import { protocolFiguresLoad } from "./protocol_figures.js";
import { queueFiguresDraw, queueFiguresLoad } from "./queue_figures.js";
import { schemaTab } from "./schema.js";
import { sendDialog } from "./send.js";
import { policiesTab } from "./topic_policies.js";
import { reasonsOf, subscriptionsDraw } from "./subscriptions.js";
import { isGroup, isQueue, kindOf } from "./subscription_kinds.js";
import { table } from "./table.js";
import { addressOf, partitionOf, pathOf, split } from "./topic_names.js";
import { Rates } from "./topics.js";
import { traceTab } from "./trace.js";
import { tag, tilesDraw, waitingDraw } from "./widgets.js";

// TABS. `draw(page)` returns elements; `open(page)` is called when the tab is chosen and returns an object with `draw`.
const tabs = {
    subscriptions: { title: "Subscriptions", count: (stats) => Object.keys(stats.subscriptions ?? {}).length, draw: subscriptionsDraw },
    producers: { title: "Producers", count: (stats) => stats.publishers?.length ?? 0, draw: producersDraw },
    partitions: { title: "Partitions", count: (stats, partitions) => partitions, draw: partitionsDraw, isShown: ({ partitions }) => partitions > 0 },
    replication: { title: "Replication", count: (stats) => Object.keys(stats.replication ?? {}).length, draw: replicationDraw, isShown: ({ stats }) => Object.keys(stats.replication ?? {}).length > 0 },
    messages: { title: "Messages", open: messagesTab, isShown: ({ name }) => name.domain === "persistent" },
    kafka: { title: "Kafka", open: kafkaTab, isShown: ({ stats }) => hasOffsets(stats) },
    trace: { title: "Trace", open: traceTab, isShown: ({ name }) => name.domain === "persistent" },
    schema: { title: "Schema", open: schemaTab },
    policies: { title: "Policies", open: policiesTab, isShown: ({ name }) => name.domain === "persistent" && !partitionOf(name.full) },
    ledgers: { title: "Ledgers", open: ledgersTab, isShown: ({ name }) => name.domain === "persistent" },
};

const producerColumns = [
    { title: "Producer", name: "name", cell: (one) => [one.producerName, h("span", { class: "space" }, one.address)] },
    { title: "In msg/s", isNumber: true, cell: (one) => format.rate(one.msgRateIn) },
    { title: "In bytes/s", isNumber: true, cell: (one) => format.bytes(one.msgThroughputIn) },
    { title: "Average size", isNumber: true, minor: true, cell: (one) => format.bytes(one.averageMsgSize) },
    { title: "Access", minor: true, cell: (one) => one.accessMode },
    { title: "Connected", minor: true, cell: (one) => format.time(Date.parse(one.connectedSince)) },
    { title: "Client", minor: true, cell: (one) => one.clientVersion },
];

function producersDraw({ stats }) {
    return table(producerColumns, stats.publishers ?? [], (one) => `${one.producerName} ${one.address}`, {}, "No producer is connected.");
}

const partitionColumns = [
    { title: "Partition", isNumber: true, cell: ([full]) => h("a", { href: addressOf(full) }, partitionOf(full)?.number ?? full) },
    { title: "In msg/s", isNumber: true, cell: ([, one]) => format.rate(one.msgRateIn) },
    { title: "Out msg/s", isNumber: true, cell: ([, one]) => format.rate(one.msgRateOut) },
    { title: "Backlog", isNumber: true, cell: ([, one]) => backlogText(one) },
    { title: "Stored", isNumber: true, cell: ([, one]) => format.bytes(one.storageSize) },
    { title: "Broker", minor: true, cell: ([, one]) => one.ownerBroker },
];

function partitionsDraw({ stats }) {
    const all = Object.entries(stats.partitions ?? {}).sort(([a], [b]) => (partitionOf(a)?.number ?? 0) - (partitionOf(b)?.number ?? 0));
    return table(partitionColumns, all, ([full]) => full, {}, "No partition has been used yet.");
}

const replicationColumns = [
    { title: "Cluster", name: "name", cell: ([cluster]) => cluster },
    { title: "State", cell: ([, one]) => h("span", { class: `tag ${one.connected ? "good" : "bad"}` }, one.connected ? "connected" : "not connected") },
    { title: "Backlog", isNumber: true, hint: "Entries that the other cluster lacks: a batch counts as one", cell: ([, one]) => format.entries(one.replicationBacklog) },
    { title: "Out msg/s", isNumber: true, cell: ([, one]) => format.rate(one.msgRateOut) },
    { title: "In msg/s", isNumber: true, cell: ([, one]) => format.rate(one.msgRateIn) },
    { title: "Delay", isNumber: true, cell: ([, one]) => format.duration(1000 * (one.replicationDelayInSeconds ?? 0)) },
];

function replicationDraw({ stats }) {
    return table(replicationColumns, Object.entries(stats.replication), ([cluster]) => cluster);
}

// FIGURES

// Groups and queues count messages, and other subscriptions entries, so the two have their own sums.
function backlogText(stats) {
    const all = Object.values(stats.subscriptions ?? {}), hasMessages = (one) => isGroup(one) || (one.groupBacklog ?? one.queue?.messages) !== undefined;
    const sumOf = (some) => some.reduce((sum, one) => sum + (one.msgBacklog ?? 0), 0);
    const entries = sumOf(all.filter((one) => !hasMessages(one))), messages = sumOf(all.filter(hasMessages));
    if (Number.isNaN(messages)) return format.count(messages);
    return [entries && format.entries(entries), messages && format.plural(messages, "message")].filter(Boolean).join(", ") || "0";
}

// The topic's own rate has what a queue takes from it, also to drop or show it, and no redeliveries.
function outRateOf(name, { out, subscriptions = {} }) {
    const keys = Object.keys(subscriptions);
    return keys.length === 1 && isQueue(name, keys[0]) ? subscriptions[keys[0]].queue?.message_stats?.deliver_get_details?.rate : out;
}

function figures({ name, stats, partitions }) {
    const rows = [
        ["In msg/s", format.rate(stats.in)], ["Out msg/s", format.rate(outRateOf(name, stats))], ["Backlog", backlogText(stats)],
        ["Stored", format.bytes(stats.storageSize)],
        stats.offloadedStorageSize ? ["Offloaded", format.bytes(stats.offloadedStorageSize)] : null,
        ["Average size", format.bytes(stats.averageMsgSize)], ["Last publish", stats.lastPublishTimeStamp ? format.ago(stats.lastPublishTimeStamp) : "–"],
        partitions ? null : ["Broker", stats.ownerBroker ?? "–"],
        stats.deduplicationStatus === "Enabled" ? ["Deduplication", "on"] : null,
    ];
    return tilesDraw(rows);
}

// ACTIONS ON THE TOPIC

function unloadDialog({ name, refresh }) {
    openDialog(() => ({
        title: "Unload the topic",
        body: h("p", null, "The owner broker closes the topic and opens it again, or another broker does. Producers and consumers are disconnected and connect again by themselves; publishing pauses for a moment. No message is lost."),
        action: "Unload",
        async run() {
            await ask("PUT", `${pathOf(name)}/unload`);
            return `${name.local} was unloaded.`;
        },
    }), refresh);
}

function terminateDialog({ name, partitions, refresh }) {
    openDialog(() => ({
        title: "Terminate the topic",
        body: h("p", null, "Nobody can publish to this topic any more. Producers are disconnected with the error TopicTerminated. Consumers get the stored messages and are told when they have reached the end. ", h("b", null, "This cannot be undone.")),
        action: "Terminate",
        isDanger: true,
        confirm: name.local,
        async run() {
            await ask("POST", `${pathOf(name)}/terminate${partitions ? "/partitions" : ""}`);
            return `${name.local} is terminated.`;
        },
    }), refresh);
}

function deleteDialog({ name, stats, partitions }) {
    const clients = stats.publishers.length + Object.values(stats.subscriptions).reduce((sum, one) => sum + (one.consumers?.length ?? 0), 0);
    const readers = new Set([...Object.entries(stats.subscriptions).map(([key, one]) => kindOf(name, key, one).title).filter(Boolean),
        ...Object.keys(stats.replication ?? {}).map((cluster) => `cluster ${cluster}`)]);
    openDialog(() => ({
        title: "Delete the topic",
        body: h("p", null, `All ${format.bytes(stats.storageSize)} of messages and ${format.plural(Object.keys(stats.subscriptions).length, "subscription")} are deleted. `,
            readers.size ? `These lose their waiting messages: ${[...readers].join(", ")}. ` : null,
            clients ? `${format.plural(clients, "client")} will be disconnected, and may create the topic again when they connect. ` : null, h("b", null, "This cannot be undone.")),
        action: "Delete",
        isDanger: true,
        confirm: name.local,
        async run() {
            await ask("DELETE", `${pathOf(name)}${partitions ? "/partitions" : ""}?force=true`);
            return `${name.local} is deleted.`;
        },
    }), () => {
        location.hash = "#/topics";
    });
}

// THE PAGE

async function load(page) {
    const at = pathOf(page.name);
    await queueFiguresLoad();
    page.partitions = partitionOf(page.name.full) ? 0 : (await get(`${at}/partitions`)).partitions;
    const hasCharts = page.tab === "subscriptions" && !partitionOf(page.name.full);
    const [stats, history] = await Promise.all([get(`${at}/${page.partitions ? "partitioned-stats" : "stats"}?getEarliestTimeInBacklog=true`), hasCharts ? historyLoad(`${at}/rateHistory`) : null]);
    const offsets = await protocolFiguresLoad(page, stats);
    return { stats, history, offsets, reasons: page.tab === "subscriptions" ? await reasonsOf(page.name, stats) : new Map() };
}

function tabsDraw(page) {
    return h("nav", { class: "tabs", "aria-label": "About this topic" }, Object.entries(tabs).filter(([, tab]) => tab.isShown?.(page) ?? true).map(([key, tab]) =>
        h("a", { href: addressOf(page.name.full, key), "aria-current": key === page.tab ? "page" : null }, tab.title,
            tab.count ? h("span", { class: "badge" }, format.count(tab.count(page.stats, page.partitions))) : null)));
}

// The partitions of a topic can be terminated one by one.
function isTerminated({ stats, partitions }) {
    const all = Object.values(stats?.partitions ?? {});
    return Boolean(stats?.terminated) && all.length >= partitions && all.every((one) => one.terminated);
}

function headDraw(page) {
    const { name } = page, partition = partitionOf(name.full), hasEnded = isTerminated(page);
    return h("div", { class: "head" },
        h("div", null,
            h("p", { class: "path" }, h("a", { href: `#/topics?namespace=${encodeURIComponent(name.space)}` }, name.space),
                partition ? [" / ", h("a", { href: addressOf(partition.base) }, split(partition.base).local)] : null,
                name.domain === "persistent" ? null : " · non-persistent"),
            h("h1", null, name.local)),
        page.stats?.terminated ? tag(hasEnded ? "terminated" : "partly terminated", "warn") : null,
        page.stats ? h("span", { class: "actions" },
            partition || hasEnded ? null : h("button", { onclick: () => notice.attempt(() => sendDialog(name, page.refresh)) }, "Send…"),
            h("button", { onclick: () => unloadDialog(page) }, "Unload…"),
            name.domain === "persistent" && !hasEnded ? h("button", { onclick: () => terminateDialog(page) }, "Terminate…") : null,
            partition ? null : h("button", { onclick: () => deleteDialog(page) }, "Delete…")) : null);
}

function gone(error) {
    return error?.status === 404 ? h("div", { class: "empty" }, "This topic does not exist. It may have been deleted, or nobody has used it yet.") : waitingDraw(error);
}

export function topicPage(root, query) {
    const name = split(query.get("name") ?? "");
    if (!name) {
        render(root, h("div", { class: "empty" }, "This is no full name of a topic, such as persistent://public/default/orders."));
        return undefined;
    }
    const tab = Object.hasOwn(tabs, query.get("tab")) ? query.get("tab") : "subscriptions";
    const page = { name, tab, query, partitions: 0, stats: null, reasons: new Map(), refresh: () => updates.now(), draw };
    const rates = new Rates();
    let fault = null, opened = null;

    function draw() {
        if (!page.stats) return render(root, headDraw(page), gone(fault));
        opened ??= tabs[tab].open?.(page) ?? { draw: () => tabs[tab].draw(page) };
        return render(root, headDraw(page), figures(page), h("div", null, queueFiguresDraw(page.stats)), tabsDraw(page), historyDraw(page.history), h("div", { "data-key": tab }, opened.draw()));
    }

    const updates = live(() => load(page), (result, error) => {
        fault = error;
        page.stats = null;
        if (result) {
            Object.assign(page, result);
            rates.add([result.stats]);
        }
        draw();
    });
    draw();
    return () => {
        opened?.close?.();
        updates.stop();
    };
}
