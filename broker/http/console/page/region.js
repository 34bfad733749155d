// What the loss of this region would cost now, and what is not protected.
import { get, getIfAllowed } from "./api.js";
import { h, render } from "./dom.js";
import * as format from "./format.js";
import { live } from "./live.js";
import { table } from "./table.js";
import { missingDraw, tag, tilesDraw, waitingDraw } from "./widgets.js";

const INTERVAL_MS = 15000;  // each request asks all brokers

// `known` is the part that could be counted.
function lossDraw(loss, value, known, print) {
    if (!loss) return tag("all", "warn");
    if (value === null) return [tag("unknown", "warn"), known ? h("div", { class: "weak" }, `${print(known)} or more`) : null];
    return `${loss.isEstimate ? "about " : ""}${print(value)}`;
}

const secondsText = (seconds) => (seconds ? format.duration(seconds * 1000) : "0 s");

function clustersText({ clusters, isReplicated }) {
    if (clusters.length) return clusters.join(", ");
    return isReplicated ? "single topics" : "–";
}

const namespaceColumns = [
    { title: "Namespace", name: "name", cell: (space) => space.name },
    { title: "Topics", isNumber: true, minor: true, cell: (space) => format.count(space.topics) },
    { title: "Replicated to", minor: true, cell: clustersText },
    { title: "Messages", isNumber: true, hint: "Published here, and in no other cluster", cell: ({ loss }) => lossDraw(loss, loss?.messages, loss?.knownMessages, format.count) },
    { title: "Time", isNumber: true, hint: "The age of the oldest of them", cell: ({ loss }) => lossDraw(loss, loss?.seconds, loss?.knownSeconds, secondsText) },
];

function countText({ count, isUnknown }) {
    if (!isUnknown) return format.count(count);
    return count ? `${format.count(count)} or more` : "unknown";
}

const gapColumns = [
    { title: "What", name: "prose", cell: ([place, gap]) => [`${place}: ${gap.text}`, gap.examples.map((text) => h("div", { class: "weak" }, text))] },
    { title: "Count", isNumber: true, cell: ([, gap]) => countText(gap) },
];

function partnerText({ partner, partnerUrl }) {
    return partner ? `${partner.region || partnerUrl}: ${partner.role}` : `${partnerUrl}: not heard`;
}

function pairDraw(pair) {
    const gaps = [
        ...(pair.foreignLedgers ? [`Open ledgers of other programs, until they are closed: ${format.count(pair.foreignLedgers)}`] : []),
        "Non-persistent topics, in-memory queues, packages and configuration files",
        "Offloaded objects are named and not copied, so their bucket must outlive the region",
    ];
    return [
        h("h2", null, "Standby cluster"),
        pair.problem ? h("p", { class: "notice waiting" }, `Problem: ${pair.problem}.`) : null,
        tilesDraw([["This cluster", pair.region ? `${pair.region}: ${pair.role}` : pair.role], ["Its partner", partnerText(pair)],
            ["Last complete cut", pair.cut ? `${secondsText(Math.ceil(pair.cut.ageMs / 1000))} ago` : "none"],
            ["Behind", pair.bytesBehind === null ? "unknown" : format.bytes(pair.bytesBehind)]]),
        table([{ title: "Not protected by the standby", name: "prose", cell: (text) => text }], gaps, (text) => text),
    ];
}

function statusDraw([status, pair]) {
    const isPaired = pair.role !== "unpaired";
    const spaces = status.namespaces.toSorted((a, b) => a.name.localeCompare(b.name));
    const gaps = [...status.gaps.map((gap) => ["The cluster", gap]), ...spaces.flatMap((space) => space.gaps.map((gap) => [space.name, gap]))];
    const troubles = spaces.flatMap((space) => space.heldUp.map((text) => `${space.name}: ${text}`));
    const replicated = spaces.filter((space) => space.isReplicated).length;
    return [
        isPaired ? [pairDraw(pair), h("h2", null, "Geo-replication and backups")] : null,
        status.copy ? h("p", { class: "notice waiting" }, `Note: ${status.copy}.`) : null,
        missingDraw(status.silentBrokers, "parts of what is not protected"),
        tilesDraw([["Replicated namespaces", `${format.count(replicated)} of ${format.count(spaces.length)}`],
            ["Last backup", status.backupAgeSeconds === null ? "none" : `${secondsText(status.backupAgeSeconds)} ago`]]),
        h("h2", null, `Lost if ${status.cluster} ${isPaired ? "and its standby fail" : "fails"} now`),
        table(namespaceColumns, spaces, (space) => space.name, {}, "There is no namespace."),
        troubles.length ? [h("h2", null, "Replication is held up"),
            table([{ title: "Reason", name: "prose", cell: (text) => text }], troubles, (text) => text)] : null,
        h("h2", null, "Not protected by replication"),
        table(gapColumns, gaps, ([place, gap]) => `${place} ${gap.kind}`, {}, "Nothing, besides the namespaces that are not replicated."),
    ];
}

export function regionPage(root) {
    const draw = (status, error) => render(root, h("h1", null, "Region"), status ? statusDraw(status) : waitingDraw(error));
    const updates = live(() => Promise.all([get("region/status"), getIfAllowed("region/pair", { role: "unpaired" })]), draw, INTERVAL_MS);
    draw(null);
    return updates.stop;
}
