// The servers of the cluster: brokers with load and bundles, bookies with disks, metadata servers, ledgers that lack copies.
import { getIfAllowed } from "./api.js";
import { h, render } from "./dom.js";
import * as format from "./format.js";
import { live } from "./live.js";
import { table } from "./table.js";

const INTERVAL_MS = 5000, BUNDLES_MAX = 100, PATIENCE_MS = 8000;
export const FULL = 0.85;  // bookies become read-only at 0.95

// The state of the servers matters most when some do not answer, so a part that fails or hangs is named in `unknown`.
export async function clusterLoad() {
    const unknown = new Set();
    async function part(subject, route, fallback = null) {
        try {
            return await Promise.race([getIfAllowed(route, fallback), new Promise((_, reject) => setTimeout(reject, PATIENCE_MS))]);
        } catch {
            unknown.add(subject);
            return fallback;
        }
    }
    const [reports, leader, storage, servers, racks, names] = await Promise.all([
        getIfAllowed("brokers/load-report"), part("the leader", "brokers/leaderBroker"), part("bookies", "bookies/status"),
        part("metadata servers", "brokers/metadata-servers", []), part("racks", "bookies/racks-info", {}), part("other regions", "clusters", [])]);
    const clusters = await Promise.all(names.map(async (name) => ({ name, ...(await part("other regions", `clusters/${encodeURIComponent(name)}`)) })));
    const brokers = Object.entries(reports?.brokers ?? {}).map(([id, report]) => ({ id, ...report, isLeader: id === leader?.brokerId }));
    return { brokers: brokers.sort((a, b) => a.id.localeCompare(b.id)), storage, servers, racks, clusters, unknown: [...unknown] };
}

// WHAT IS WRONG

export function faultsOf({ storage, servers, unknown }) {
    const faults = [], silent = servers.filter((server) => !server.isServing), bookies = storage?.bookies ?? [];
    const name = (list, key) => list.map((one) => one[key]).join(", ");
    const absent = bookies.filter((bookie) => bookie.state === "absent"), full = bookies.filter((bookie) => usageOf(bookie) > FULL);
    if (silent.length) faults.push([`Metadata servers do not answer: ${name(silent, "server")}.`, servers.length > 2 * silent.length ? "The service goes on while most servers run. Start them soon." : "Without a majority, no topic can be opened. Start them."]);
    if (absent.length) faults.push([`Bookies are not registered: ${name(absent, "bookieId")}.`, "Start them, or take them out of the cluster with geminga bookie decommission."]);
    const mute = bookies.filter((bookie) => bookie.state !== "absent" && bookie.fault), readOnly = bookies.filter((bookie) => bookie.state === "readOnly");
    if (mute.length) faults.push([`Bookies do not answer: ${name(mute, "bookieId")}.`, "Look at their logs."]);
    if (readOnly.length) faults.push([`Bookies are read-only: ${name(readOnly, "bookieId")}.`, "Their disks are full, or an operator has set it."]);
    if (storage && !bookies.some((bookie) => bookie.state === "writable")) faults.push(["No bookie is writable.", "No message can be stored."]);
    if (unknown.length) faults.push([`Nothing is known about ${unknown.join(", ")}.`, "The broker gave no answer in time."]);
    if (full.length) faults.push([`Disks are nearly full: ${name(full, "bookieId")}.`, "At 95 % a bookie takes no more entries. Add disks or bookies, or lower the retention."]);
    if (storage?.underReplicatedCount) faults.push([`${format.plural(storage.underReplicatedCount, "ledger")} lack copies.`, "Auto-recovery makes new copies if enough bookies are writable."]);
    return faults;
}

export function faultsDraw(faults) {
    return h("div", { class: "faults" }, faults.map(([what, advice]) => h("p", { class: "notice failed", "data-key": what }, h("span", null, h("b", null, what), ` ${advice}`))));
}

// BROKERS

const percent = (part) => `${Math.round(part)} %`;
const usage = ({ usage: used, limit } = {}) => (limit > 0 ? percent((100 * used) / limit) : "–");
const sum = (stats, key) => Object.values(stats ?? {}).reduce((total, one) => total + (one[key] ?? 0), 0);

const brokerColumns = [
    { title: "Broker", name: "name", cell: (one) => [one.id, one.isLeader ? h("span", { class: "tag", title: "It decides which broker gets which bundle" }, "leader") : null] },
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

export function clusterPage(root) {
    const draw = (state) => render(root, h("h1", null, "Cluster"), !state ? h("div", { class: "empty" }, "Asking the servers…") : [
        faultsDraw(faultsOf(state)),
        h("h2", null, "Brokers"), table(brokerColumns, state.brokers.map((one) => ({ ...one, numTopics: one.numTopics ?? sum(one.lastStats, "topics") })), (one) => one.id, {}, "Your role may not see the brokers."),
        state.brokers.length ? bundlesDraw(state.brokers) : null,
        h("h2", null, "Bookies"), table(bookieColumns(state.racks), state.storage?.bookies ?? [], (one) => one.bookieId, {}, state.storage ? "No bookie has been started." : state.unknown.includes("bookies") ? "Not known." : "Your role may not see the bookies."),
        state.storage ? ledgersDraw(state.storage) : null,
        h("h2", null, "Metadata servers"), table(serverColumns, state.servers, (one) => one.server, {}, "Your role may not see the metadata servers."),
        state.clusters.length > 1 ? [h("h2", null, "Clusters that replicate"), table(clusterColumns, state.clusters, (one) => one.name)] : null,
    ]);
    draw(null);
    return live(clusterLoad, (state) => state && draw(state), INTERVAL_MS).stop;
}
