// The first page: whether the cluster is healthy, its last hour, its map, and the topics that deserve a look.
import * as blocked from "./blocked.js";
import { sparkline } from "./chart.js";
import { placesLoad } from "./cluster.js";
import { mapDraw } from "./cluster_map.js";
import { createDialog } from "./create_topic.js";
import { h, render } from "./dom.js";
import * as format from "./format.js";
import { findingsDraw, healthWatch, verdictDraw } from "./health.js";
import { historyDraw, historyLoad } from "./history.js";
import { live } from "./live.js";
import { summariesLoad } from "./summaries.js";
import { table } from "./table.js";
import { topicLink } from "./topics.js";
import { gapsDraw, pageLink, waitingDraw } from "./widgets.js";

const INTERVAL_MS = 5000, OLD_MS = 3 * INTERVAL_MS, ROWS = 5, ROWS_ASKED = 100;

async function load() {
    const [places, history, busiest] = await Promise.all([placesLoad(), historyLoad("broker-stats/rate-history"), summariesLoad({ sort: "msgRateIn", limit: ROWS_ASKED, history: true })]);
    const stuck = busiest.blockedCount ? (await summariesLoad({ sort: "msgBacklog", limit: ROWS_ASKED, blocked: true })).topics.filter((row) => row.blocked) : [];
    stuck.sort((a, b) => blocked.isFault(b.blocked.reason) - blocked.isFault(a.blocked.reason));
    return { ...places, history, busiest, stuck, loadedMs: Date.now() };
}

const topicColumn = { title: "Topic", name: "name", cell: topicLink };
const busyColumns = [
    topicColumn,
    { title: "In msg/s", isNumber: true, hint: "The average of a minute", cell: (row) => format.rate(row.msgRateIn) },
    { title: "", cell: (row) => sparkline(row.msgRateInHistory, "Rate of messages in") },
    { title: "Stored", isNumber: true, minor: true, cell: (row) => format.bytes(row.storageSize) },
];
const stuckColumns = [
    topicColumn,
    { title: "Reason", cell: (row) => blocked.tagOf(row.blocked, row.topic) },
    { title: "Backlog", isNumber: true, minor: true, cell: (row) => format.count(row.msgBacklog) },
];

function listDraw(title, query, columns, rows, empty) {
    return h("section", null, h("h2", null, title, h("a", { href: pageLink("topics", query) }, "Show all")), table(columns, rows.slice(0, ROWS), (row) => row.topic, {}, empty));
}

function totalsDraw({ busiest, stuck }) {
    const blockedCount = stuck.filter((row) => blocked.isFault(row.blocked.reason)).length;
    return [
        blockedCount ? h("a", { class: "tag bad", href: pageLink("topics", { blocked: 1 }) }, `${format.plural(blockedCount, "topic")} blocked`) : null,
        h("span", { class: "weak" }, `${busiest.isEstimate ? "up to " : ""}${format.plural(busiest.matchedCount, "topic")} · ${format.bytes(busiest.totals.storageSize)} stored`),
    ];
}

// Rates and topics wait for every broker. So they come apart from the health, and are left out while they are old.
function overviewDraw(health, traffic) {
    const isOld = traffic && (health.brokers.some((one) => one.isSilent && !traffic.busiest.missing.includes(one.id)) || (health.state !== "healthy" && Date.now() - traffic.loadedMs > OLD_MS));
    const shown = isOld ? null : traffic;
    return [
        h("div", { class: "head" }, h("h1", null, "Overview"), verdictDraw(health), shown ? totalsDraw(shown) : null,
            h("span", { class: "actions" }, h("button", { class: "main", onclick: () => createDialog() }, "Create topic…"))),
        findingsDraw(health), gapsDraw(shown?.busiest), historyDraw(shown?.history), health.error ? h("div") : mapDraw({ ...shown, ...health }),
        !shown ? h("div", { class: "empty" }, "Rates and topics are not known until all brokers have answered.") : h("div", { class: "halves" },
            listDraw("Busiest topics", { sort: "msgRateIn" }, busyColumns, shown.busiest.topics, "No topics yet."),
            listDraw("Blocked or without consumer", { blocked: 1 }, stuckColumns, shown.stuck, "No subscription is blocked.")),
    ];
}

export function overviewPage(root) {
    let health = null, traffic = null, trafficStop = null;
    const draw = () => render(root, health ? overviewDraw(health, traffic) : [h("h1", null, "Overview"), waitingDraw()]);
    draw();
    const healthStop = healthWatch((result) => {
        // Only superusers and metricsRoles see the whole cluster.
        if ([401, 403].includes(result.error?.status)) return location.replace("#/topics");
        trafficStop ??= live(load, (loaded) => draw(traffic = loaded), INTERVAL_MS).stop;
        draw(health = result);
    });
    return () => {
        healthStop();
        trafficStop?.();
    };
}
