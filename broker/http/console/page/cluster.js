// The servers of the cluster: brokers with load and bundles, bookies with disks, metadata servers, ledgers that lack copies.
import { getIfAllowed } from "./api.js";
import { h, render } from "./dom.js";
import * as format from "./format.js";
import { findingsDraw, healthWatch } from "./health.js";
import { live } from "./live.js";
import { table } from "./table.js";

const INTERVAL_MS = 5000, BUNDLES_MAX = 100;
export const FULL = 0.85;  // bookies become read-only at 0.95

// What the judgement of health lacks. A role that may only monitor gets no racks, and of other clusters only the names.
export async function placesLoad() {
    const [racks, names] = await Promise.all([getIfAllowed("bookies/racks-info", {}), getIfAllowed("clusters", [])]);
    return { racks, clusters: await Promise.all(names.map(async (name) => ({ name, ...(await getIfAllowed(`clusters/${encodeURIComponent(name)}`)) }))) };
}

// BROKERS

const percent = (part) => `${Math.round(part)} %`;
const usage = ({ usage: used, limit } = {}) => (limit > 0 ? percent((100 * used) / limit) : "–");
const sum = (stats, key) => Object.values(stats ?? {}).reduce((total, one) => total + (one[key] ?? 0), 0);

const brokerColumns = [
    { title: "Broker", name: "name", cell: (one) => [one.id, one.isLeader ? h("span", { class: "tag", title: "It decides which broker gets which bundle" }, "leader") : null, one.isSilent ? h("span", { class: "tag bad" }, "no answer") : null] },
    { title: "Topics", isNumber: true, cell: (one) => format.count(one.numTopics) },
    { title: "Bundles", isNumber: true, minor: true, cell: (one) => format.count(one.numBundles ?? one.bundles?.length) },
    { title: "In msg/s", isNumber: true, cell: (one) => format.rate(one.msgRateIn) },
    { title: "Out msg/s", isNumber: true, cell: (one) => format.rate(one.msgRateOut) },
    { title: "In bytes/s", isNumber: true, minor: true, cell: (one) => format.bytes(one.msgThroughputIn) },
    { title: "Out bytes/s", isNumber: true, minor: true, cell: (one) => format.bytes(one.msgThroughputOut) },
    { title: "CPU", isNumber: true, cell: (one) => usage(one.cpu) },
    { title: "Memory", isNumber: true, minor: true, cell: (one) => usage(one.memory) },
    { title: "Clients", isNumber: true, minor: true, hint: "Producers and consumers", cell: (one) => format.count(one.numProducers + one.numConsumers) },
    { title: "Runs for", isNumber: true, minor: true, cell: (one) => format.duration(Date.now() - one.startTimestamp) },
    { title: "Version", minor: true, cell: (one) => one.brokerVersionString },
];

const absentColumns = [
    { title: "Absent broker", name: "name", cell: (one) => one.id },
    { title: "State", cell: (one) => h("span", { class: `tag ${one.stoppedMs ? "warn" : "bad"}` }, one.stoppedMs ? "stopped" : "missing") },
];

const bundleColumns = [
    { title: "Bundle", name: "name", cell: (one) => one.name },
    { title: "Broker", cell: (one) => one.broker },
    { title: "Topics", isNumber: true, cell: (one) => format.count(one.topics) },
    { title: "In msg/s", isNumber: true, cell: (one) => format.rate(one.msgRateIn) },
    { title: "Out msg/s", isNumber: true, cell: (one) => format.rate(one.msgRateOut) },
    { title: "Clients", isNumber: true, minor: true, cell: (one) => format.count(one.producerCount + one.consumerCount) },
];

function bundlesDraw(brokers) {
    const all = brokers.flatMap((broker) => (broker.bundles ?? []).map((name) => ({ name, broker: broker.id, ...broker.lastStats?.[name] })));
    all.sort((a, b) => b.msgRateIn + b.msgRateOut - a.msgRateIn - a.msgRateOut || (a.name < b.name ? -1 : 1));
    return h("details", { class: "more-rows" }, h("summary", null, `${format.plural(all.length, "bundle")}, the busiest first`),
        table(bundleColumns, all.slice(0, BUNDLES_MAX), (one) => one.name),
        all.length > BUNDLES_MAX ? h("p", { class: "hint" }, `The first ${BUNDLES_MAX} are shown.`) : null);
}

// BOOKIES

export function usageOf({ totalBytes, freeBytes }) {
    return totalBytes > 0 ? 1 - freeBytes / totalBytes : 0;
}

function diskDraw(bookie) {
    if (!bookie.totalBytes) return h("span", { class: "weak" }, bookie.fault ?? "–");
    const used = usageOf(bookie);
    return h("span", { class: "disk" }, h("meter", { min: 0, max: 1, high: FULL, optimum: 0, value: used.toFixed(3), "aria-label": "Used disk space" }), percent(100 * used));
}

function rackOf(racks, id) {
    for (const group of Object.values(racks)) if (group?.[id]) return group[id].rack;
    return "–";
}

export const bookieStates = { writable: ["writable", "good"], readOnly: ["read-only", "warn"], absent: ["not registered", "bad"] };

const bookieColumns = (racks) => [
    { title: "Bookie", name: "name", cell: (one) => one.bookieId },
    { title: "State", cell: (one) => h("span", { class: `tag ${bookieStates[one.state]?.[1] ?? ""}` }, bookieStates[one.state]?.[0] ?? one.state) },
    { title: "Disk used", cell: diskDraw },
    { title: "Free", isNumber: true, minor: true, cell: (one) => format.bytes(one.freeBytes) },
    { title: "Size", isNumber: true, minor: true, cell: (one) => format.bytes(one.totalBytes) },
    { title: "Rack", minor: true, cell: (one) => rackOf(racks, one.bookieId) },
    { title: "Address", minor: true, cell: (one) => one.address },
];

function ledgersDraw({ underReplicatedCount, underReplicatedLedgers: ids }) {
    if (underReplicatedCount === undefined) return h("p", { class: "hint" }, "Whether ledgers lack copies is not known: the metadata service did not answer in time.");
    if (!underReplicatedCount) return h("p", { class: "hint" }, "No ledger is marked as lacking copies. Auto-recovery marks them a while after it has lost a bookie.");
    return h("details", { class: "more-rows" }, h("summary", null, format.plural(underReplicatedCount, "ledger that lacks copies", "ledgers that lack copies")),
        h("p", { class: "code" }, ids.join(", "), ids.length < underReplicatedCount ? " …" : ""));
}

// METADATA SERVERS AND OTHER CLUSTERS

const latencyOf = ({ latencyMinAvgMax: text }, index) => (text ? `${format.rate(Number(text.split("/")[index]))} ms` : "–");

const serverColumns = [
    { title: "Metadata server", name: "name", cell: (one) => one.server },
    { title: "Role", cell: (one) => h("span", { class: `tag ${one.isServing ? "good" : "bad"}` }, one.isServing ? one.mode : "no answer") },
    { title: "Nodes", isNumber: true, cell: (one) => format.count(Number(one.nodes)) },
    { title: "Connections", isNumber: true, minor: true, cell: (one) => format.count(Number(one.connections)) },
    { title: "Average latency", isNumber: true, minor: true, cell: (one) => latencyOf(one, 1) },
    { title: "Highest latency", isNumber: true, minor: true, cell: (one) => latencyOf(one, 2) },
    { title: "Version", minor: true, cell: (one) => one.version?.replace(/, built on .*/, "") },
];

const clusterColumns = [
    { title: "Cluster", name: "name", cell: (one) => one.name },
    { title: "Service", cell: (one) => one.brokerServiceUrlTls || one.brokerServiceUrl || "–" },
    { title: "Admin API", minor: true, cell: (one) => one.serviceUrlTls || one.serviceUrl || "–" },
];

// THE PAGE

function clusterDraw(health, { racks = {}, clusters = [] }) {
    const brokers = health.brokers.map((one) => ({ ...one, numTopics: one.numTopics ?? sum(one.lastStats, "topics") }));
    return [
        findingsDraw(health),
        h("h2", null, "Brokers"), table(brokerColumns, brokers, (one) => one.id, {}, "Not known."),
        health.absent.length ? table(absentColumns, health.absent, (one) => one.id) : null,
        brokers.length ? bundlesDraw(brokers) : null,
        h("h2", null, "Bookies"), table(bookieColumns(racks), health.storage?.bookies ?? [], (one) => one.bookieId, {}, health.storage ? "No bookie has been started." : "Not known."),
        health.storage ? ledgersDraw(health.storage) : null,
        h("h2", null, "Metadata servers"), table(serverColumns, health.servers, (one) => one.server, {}, "Not known."),
        clusters.length > 1 ? [h("h2", null, "Clusters that replicate"), table(clusterColumns, clusters, (one) => one.name)] : null,
    ];
}

export function clusterPage(root) {
    let health = null, places = {};
    const draw = () => render(root, h("h1", null, "Cluster"),
        !health ? h("div", { class: "empty" }, "Asking the servers…")
        : [401, 403].includes(health.error?.status) ? h("div", { class: "empty" }, "Your role may not see the servers.") : clusterDraw(health, places));
    draw();
    const stops = [healthWatch((result) => draw(health = result)), live(placesLoad, (result) => draw(places = result ?? {}), INTERVAL_MS).stop];
    return () => stops.forEach((stop) => stop());
}
