// Transactions: the coordinators, and transactions that have not ended.
import { ask, get } from "./api.js";
import { askEachBroker, namespacePath } from "./brokers.js";
import { openDialog } from "./dialog.js";
import { h, render } from "./dom.js";
import * as format from "./format.js";
import { live } from "./live.js";
import { table } from "./table.js";
import { addressOf, split } from "./topic_names.js";
import { waitingDraw } from "./widgets.js";

const ROOT = "../v3/transactions", SHOWN_MAX = 200, NAMESPACES_MAX = 20;

const coordinatorColumns = [
    { title: "Coordinator", name: "name", cell: ([id]) => id },
    { title: "State", cell: ([, one]) => h("span", { class: `tag ${one.state === "Ready" ? "good" : "warn"}` }, one.state) },
    { title: "Open transactions", isNumber: true, cell: ([, one]) => format.count(one.ongoingTxnSize) },
    { title: "Begun", isNumber: true, hint: "Transactions since the coordinator exists", cell: ([, one]) => format.count(one.leastSigBits + 1) },
];

function topicsOf(transaction) {
    const names = new Set([...Object.keys(transaction.producedPartitions ?? {}), ...Object.keys(transaction.ackedPartitions ?? {})]);
    return [...names].map((full) => h("div", null, split(full) ? h("a", { href: addressOf(full), title: full }, split(full).local, h("span", { class: "space" }, split(full).space)) : full));
}

function abortDialog(id, { transactionalId }, finished) {
    const shown = transactionalId ? `of ${transactionalId}` : id;
    openDialog(() => ({
        title: `Abort the transaction ${shown}`,
        body: h("p", null, "Its messages are never delivered, and its acknowledgements do not count: those messages are delivered again. The client gets an error at its next step. ", h("b", null, "This cannot be undone.")),
        action: "Abort",
        isDanger: true,
        async run() {
            const [most, least] = id.replace(/[()]/g, "").split(",");
            await ask("POST", `${ROOT}/abortTransaction/${most}/${least}`);
            return `The transaction ${shown} was aborted.`;
        },
    }), finished);
}

const transactionColumns = (finished) => [
    { title: "Transaction", name: "id", cell: ([id, one]) => (one.transactionalId ? [one.transactionalId, h("span", { class: "space" }, `Kafka · ${id}`)] : id) },
    { title: "State", minor: true, cell: ([, one]) => h("span", { class: "tag" }, one.status) },
    { title: "Open for", isNumber: true, cell: ([, one]) => format.duration(Date.now() - one.openTimestamp) },
    { title: "Ends by itself in", isNumber: true, minor: true, cell: ([, one]) => format.duration(one.openTimestamp + one.timeoutAt - Date.now()) },
    { title: "Topics", name: "name", cell: ([, one]) => [topicsOf(one), one.waitsFor ? h("div", { class: "weak" }, `waits for ${one.waitsFor.topic}: ${one.waitsFor.reason}`) : null] },
    { title: "Owner", minor: true, cell: ([, one]) => one.owner ?? "–" },
    { title: "", cell: ([id, one]) => (one.status === "OPEN" ? h("button", { class: "quiet", onclick: () => abortDialog(id, one, finished) }, "Abort…") : null) },
];

// Kafka's transactional ids belong to a namespace, which is mostly that of the transaction's topics.
async function transactionalIdsAdd(open) {
    const spaces = new Set(Object.values(open).flatMap((one) => Object.keys(one.producedPartitions ?? {})).map((full) => split(full)?.space).filter(Boolean));
    const shares = await Promise.allSettled([...spaces].slice(0, NAMESPACES_MAX).map((space) => askEachBroker(`../v3/kafka/${namespacePath(space)}/transactions`)));
    for (const { txnId, transactionalId } of shares.flatMap((share) => share.value?.answers ?? []).flatMap((answer) => answer.transactions))
        Object.assign(open[txnId] ?? {}, { transactionalId });
    return open;
}

async function load() {
    try {
        return { coordinators: await get(`${ROOT}/coordinatorStats`), open: await transactionalIdsAdd((await get(`${ROOT}/slowTransactions/0`)) ?? {}) };
    } catch (error) {
        // As in Pulsar, only the text tells this from a coordinator that is away.
        if (error.status === 503 && error.message.includes("transactionCoordinatorEnabled")) return { isOff: true };
        throw error;
    }
}

function resultDraw({ isOff, coordinators, open }, finished) {
    if (isOff) return h("div", { class: "empty" }, "Transactions are off. They need transactionCoordinatorEnabled=true in broker.conf.");
    const rows = Object.entries(open).sort(([, a], [, b]) => a.openTimestamp - b.openTimestamp);
    return [
        h("h2", null, "Open, the oldest first"),
        table(transactionColumns(finished), rows.slice(0, SHOWN_MAX), ([id]) => id, {}, "No transaction is open."),
        rows.length > SHOWN_MAX ? h("p", { class: "hint" }, `The first ${SHOWN_MAX} of ${format.plural(rows.length, "transaction")}.`) : null,
        h("h2", null, "Coordinators"),
        table(coordinatorColumns, Object.entries(coordinators ?? {}), ([id]) => id, {}, "There is no coordinator."),
    ];
}

export function transactionsPage(root) {
    const draw = (result, error) => render(root, h("h1", null, "Transactions"),
        result ? resultDraw(result, () => updates.now()) : waitingDraw(error));
    const updates = live(load, draw);
    draw(null);
    return updates.stop;
}
