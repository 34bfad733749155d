// The subscriptions of a topic: figures, why one is blocked and what to do, each consumer.
import { getIfAllowed } from "./api.js";
import * as blocked from "./blocked.js";
import { h } from "./dom.js";
import * as format from "./format.js";
import { queueFiguresDraw } from "./queue_figures.js";
import { deleteDialog, resetDialog, skipDialog } from "./subscription_actions.js";
import { table } from "./table.js";
import { subscriptionPath } from "./topic_names.js";

const REASONS_MAX = 20;  // subscriptions whose reasons are asked for, those with the largest backlogs
const CALM = new Set(["none", "caughtUp", "reading", "moving", "takeover", "delayed", "kafkaGroup"]);

// Returns a map: subscription → reasons, the most important first.
export async function reasonsOf(name, subscriptions) {
    const waiting = Object.entries(subscriptions).filter(([, one]) => one.msgBacklog > 0)
        .sort(([, a], [, b]) => b.msgBacklog - a.msgBacklog).slice(0, REASONS_MAX);
    return new Map(await Promise.all(waiting.map(async ([key]) =>
        [key, (await getIfAllowed(`${subscriptionPath(name, key)}/why-blocked`)) ?? []])));
}

const consumerColumns = [
    { title: "Consumer", name: "name", cell: (one) => [one.consumerName, h("span", { class: "space" }, one.address)] },
    { title: "Out msg/s", isNumber: true, cell: (one) => format.rate(one.msgRateOut) },
    { title: "Unacked", isNumber: true, hint: "Messages that it has received and not acknowledged", cell: (one) => format.count(one.unackedMessages) },
    { title: "Permits", isNumber: true, minor: true, hint: "Messages that it asks for", cell: (one) => format.count(one.availablePermits) },
    { title: "Last ack", isNumber: true, cell: (one) => format.ago(one.lastAckedTimestamp) },
    { title: "Last received", isNumber: true, minor: true, cell: (one) => format.ago(one.lastConsumedTimestamp) },
    { title: "Connected", minor: true, cell: (one) => format.time(Date.parse(one.connectedSince)) },
    { title: "Client", minor: true, cell: (one) => one.clientVersion },
];

function why(reasons) {
    const first = reasons?.find((reason) => !CALM.has(reason.reason));
    if (!first) return null;
    return h("div", { class: "why" },
        reasons.filter((reason) => !CALM.has(reason.reason)).map((reason) => h("p", null, h("b", null, reason.text), `. ${blocked.adviceOf(reason.reason)}`)));
}

function figures(one) {
    return h("dl", { class: "figures" }, [
        ["Backlog", format.count(one.msgBacklog)],
        ["Out msg/s", format.rate(one.msgRateOut)],
        ["Acks/s", format.rate(one.messageAckRate)],
        ["Unacked", format.count(one.unackedMessages)],
        ["Last ack", format.ago(one.lastAckedTimestamp)],
        one.msgDelayed ? ["Delayed", format.count(one.msgDelayed)] : null,
        one.msgRateRedeliver > 0 ? ["Redelivered/s", format.rate(one.msgRateRedeliver)] : null,
        one.earliestMsgPublishTimeInBacklog ? ["Oldest message", format.ago(one.earliestMsgPublishTimeInBacklog)] : null,
    ].filter(Boolean).map(([title, value]) => h("div", null, h("dt", null, title), h("dd", null, value))));
}

function subscriptionDraw(page, key, one) {
    const { name, partitions, reasons, refresh } = page;
    const consumers = one.consumers ?? [];
    const isDurable = one.isDurable !== false;
    return h("section", { class: "card", "data-key": key, "aria-label": `Subscription ${key}` },
        h("div", { class: "head" },
            h("h3", null, key),
            h("span", { class: "weak" }, [one.type === "None" ? null : one.type, isDurable ? null : "not durable", one.isReplicated ? "replicated" : null].filter(Boolean).join(" · ")),
            h("span", { class: "actions" }, isDurable ? [
                h("button", { onclick: () => resetDialog(name, key, one, partitions > 0, refresh) }, "Reset…"),
                h("button", { onclick: () => skipDialog(name, key, one, partitions > 0, refresh), disabled: !one.msgBacklog }, "Skip…"),
                h("button", { onclick: () => deleteDialog(name, key, one, refresh) }, "Delete…")] : null)),
        why(reasons.get(key)),
        figures(one),
        queueFiguresDraw(one),
        consumers.length ? table(consumerColumns, consumers, (consumer) => `${consumer.consumerName} ${consumer.address}`) : h("p", { class: "weak" }, "No consumer is connected."));
}

export function subscriptionsDraw(page) {
    const all = Object.entries(page.stats.subscriptions ?? {}).sort(([a, x], [b, y]) => y.msgBacklog - x.msgBacklog || (a < b ? -1 : 1));
    if (all.length) return all.map(([key, one]) => subscriptionDraw(page, key, one));
    return h("div", { class: "empty" }, "No subscriptions. Messages are kept only as long as the retention of the namespace says, and a new consumer gets new messages only.");
}
