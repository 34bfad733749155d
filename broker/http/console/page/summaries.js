// Rows of topics from all brokers. Each broker searches and sorts its own topics and sends only the first rows, so that a
// hundred thousand topics cost the page nothing.
import { isFault } from "./blocked.js";
import { askEachBroker, namespacePath, seriesSum } from "./brokers.js";

const ADDED = ["msgRateIn", "msgRateOut", "msgBacklog", "storageSize", "msgInCounter", "msgOutCounter", "partitions"];
const ON_EACH_PARTITION = ["producers", "consumers", "subscriptions"];
const HISTORIES = ["msgRateInHistory", "msgBacklogHistory"];
const ROWS_MAX = 5000;

const routeOf = (namespace) => (namespace ? `namespaces/${namespacePath(namespace)}/topicSummaries` : "broker-stats/topic-summaries");
const sumOf = (items, key) => items.reduce((sum, item) => sum + (item[key] ?? 0), 0);

export function summariesOfNames(namespace, names, query = {}) {
    return askEachBroker(routeOf(namespace), { ...query, limit: ROWS_MAX }, Object.fromEntries(names.map((name) => [name, true])));
}

// A broker that has started later has finer steps.
function stretched(values = [], factor = 1) {
    const length = Math.floor(values.length / factor);
    return Array.from({ length }, (_, i) => values.at(-1 - Math.floor((length - 1 - i) * factor)));
}

// A topic without partitions is in two answers only while it moves.
function rowOf(shares) {
    const row = { ...shares[0] }, step = Math.max(...shares.map((share) => share.stepSeconds));
    if (!row.partitions) return row;
    for (const key of ADDED) row[key] = sumOf(shares, key);
    for (const key of ON_EACH_PARTITION) row[key] = Math.max(...shares.map((share) => share[key]));
    for (const key of HISTORIES) row[key] = seriesSum(shares.map((share) => stretched(share[key], step / share.stepSeconds)));
    row.holder = shares.find((share) => share.holder)?.holder;
    row.blocked = shares.map((share) => share.blocked).filter(Boolean).sort((a, b) => isFault(b.reason) - isFault(a.reason) || b.msgBacklog - a.msgBacklog)[0];
    return row;
}

function rowsOf(answers) {
    const shares = new Map();
    for (const { topics, stepSeconds = 1 } of answers)
        for (const row of topics) shares.set(row.topic, [...(shares.get(row.topic) ?? []), { ...row, stepSeconds }]);
    return new Map([...shares].map(([topic, list]) => [topic, rowOf(list)]));
}

// wish: {namespace, search, sort, limit, blocked, system, history, deadLetters}
export async function summariesLoad({ namespace = "", search = "", sort, limit, blocked = false, system = false, history = false, deadLetters = false }) {
    const query = { sort, history, deadLetters, mergePartitions: true, includeSystemTopic: system };
    const { answers, missing } = await askEachBroker(routeOf(namespace), { ...query, search, limit, ...(blocked && { state: "blocked" }) });
    const order = (a, b) => (sort !== "topic" && b[sort] - a[sort]) || (a.topic < b.topic ? -1 : 1);
    const shares = answers.flatMap((answer) => answer.topics), rows = [...rowsOf(answers).values()].sort(order);
    const unseen = sumOf(answers, "matchedCount") - shares.length, blockedIn = (list) => list.filter((row) => row.blocked).length;
    let topics = rows.slice(0, limit);
    // A broker may have left out its partitions of a topic that is shown.
    const partitioned = topics.filter((row) => row.partitions).map((row) => row.topic);
    if (answers.length > 1 && partitioned.length && (unseen || blocked)) {
        const whole = rowsOf((await summariesOfNames(namespace, partitioned, query)).answers);
        topics = topics.map((row) => whole.get(row.topic) ?? row).sort(order);
    }
    return {
        answers, missing, topics,
        matchedCount: rows.length + unseen,
        isLoading: answers.some((answer) => answer.loading),
        isEstimate: unseen > 0 && answers.length > 1,
        blockedCount: sumOf(answers, "blockedCount") - blockedIn(shares) + blockedIn(rows),
        totals: Object.fromEntries(ADDED.map((key) => [key, sumOf(answers.map((answer) => answer.totals), key)])),
    };
}
