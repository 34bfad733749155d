// The subscriptions of a topic: figures, why one is blocked and what to do, each consumer.
import { getIfAllowed, resultOrError } from "./api.js";
import * as blocked from "./blocked.js";
import { h } from "./dom.js";
import * as format from "./format.js";
import { queueFiguresDraw } from "./queue_figures.js";
import { deleteDialog, resetDialog, skipDialog } from "./subscription_actions.js";
import { holdsLetters, isGroup, isQueue, kindOf, shownNameOf } from "./subscription_kinds.js";
import { table } from "./table.js";
import { partitionOf, split, subscriptionPath } from "./topic_names.js";
import { tag } from "./widgets.js";

const REASONS_MAX = 20;  // subscriptions whose reasons are asked for, those with the largest backlogs
const CALM = new Set(["none", "caughtUp", "moving", "takeover", "delayed", "retryWaiting", "kafkaGroup", "rocketmqGroup"]);

// Returns a map: blocked subscription → reasons, the most important first, or an error. Of a partitioned topic, one blocked partition is asked.
export async function reasonsOf(name, stats) {
    const waiting = Object.entries(stats.subscriptions ?? {}).filter(([, one]) => one.blockedReason)
        .sort(([, a], [, b]) => b.msgBacklog - a.msgBacklog).slice(0, REASONS_MAX);
    return new Map(await Promise.all(waiting.map(async ([key, { blockedReason }]) => {
        const [partition] = Object.entries(stats.partitions ?? {}).find(([, one]) => one.subscriptions?.[key]?.blockedReason === blockedReason) ?? [];
        const reasons = await resultOrError(getIfAllowed(`${subscriptionPath(partition ? split(partition) : name, key)}/why-blocked`, []));
        if (reasons instanceof Error) return [key, reasons];
        return [key, reasons.filter((one) => one.reason === blockedReason || !CALM.has(one.reason)).map((one) => (partition ? { ...one, text: `Partition ${partitionOf(partition).number}: ${one.text}` } : one))];
    })));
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

const queueConsumerColumns = [
    { title: "Consumer", name: "name", cell: (one) => [one.consumer_tag, h("span", { class: "space" }, one.channel_details.name)] },
    { title: "User", minor: true, cell: (one) => one.channel_details.user },
    { title: "Unacked", isNumber: true, cell: (one) => (one.ack_required ? format.count(one.messages_unacknowledged) : "no acks") },
    { title: "Prefetch", isNumber: true, cell: (one) => (one.prefetch_count ? format.count(one.prefetch_count) : "any") },
];

// The broker decides whether a subscription is blocked, so this page agrees with the lists and with `geminga status`.
function why(name, key, subscription, reasons) {
    const reason = subscription.blockedReason;
    if (!reason) return null;
    const hasFailed = reasons instanceof Error;
    const shown = !hasFailed && reasons?.some((one) => one.reason === reason) ? reasons : [{ reason, text: blocked.titleOf(reason) }];
    return h("div", { class: blocked.isFault(reason) ? "why" : "why mild" },
        shown.map((one) => h("p", null, h("b", null, one.text), `. ${blocked.adviceOf(one.reason, key, isGroup(subscription), holdsLetters(name, subscription))}`)),
        hasFailed ? h("p", { class: "fault" }, `The details are missing, and the page asks again: ${reasons.message}`) : null);
}

function stateDraw(one) {
    if (one.blockedReason) return blocked.isFault(one.blockedReason) ? tag("blocked", "bad") : tag("no consumer", "warn");
    if (Number.isNaN(one.msgBacklog)) return tag("lag unknown");
    return one.msgBacklog ? tag("has a backlog") : tag("up to date", "good");
}

function actionsDraw({ name, partitions, refresh }, key, one, { link, cannotMove, cannotDelete }) {
    return [
        link ? h("a", { href: link[1] }, link[0]) : null,
        cannotMove ? null : h("button", { onclick: () => resetDialog(name, key, one, partitions > 0, refresh) }, "Reset…"),
        cannotMove ? null : h("button", { onclick: () => skipDialog(name, key, one, partitions > 0, refresh), disabled: !one.msgBacklog }, "Skip…"),
        cannotDelete ? null : h("button", { onclick: () => deleteDialog(name, key, one, refresh) }, "Delete…")];
}

// As in Pulsar, the other types report 0 whatever their consumers have received.
const countsUnacked = ({ type }) => type === "Shared" || type === "Key_Shared";

function figuresOf(name, key, one) {
    const oldest = one.earliestMsgPublishTimeInBacklog ? ["Oldest message", format.ago(one.earliestMsgPublishTimeInBacklog)] : null, { queue } = one;
    if (isGroup(one)) return [["Lag", format.count(one.msgBacklog)], oldest];
    if (isQueue(name, key)) {
        const rateOf = (what) => format.rate(queue.message_stats?.[`${what}_details`]?.rate);
        return queue ? [["Ready", format.count(queue.messages_ready)], ["Unacked", format.count(queue.messages_unacknowledged)], ["Out msg/s", rateOf("deliver_get")], ["Acks/s", rateOf("ack")], oldest]
            : [["Backlog", format.entries(one.msgBacklog)], oldest];
    }
    return [
        ["Backlog", one.groupBacklog === undefined ? format.entries(one.msgBacklog) : format.count(one.msgBacklog)],
        ["Out msg/s", format.rate(one.msgRateOut)],
        ["Acks/s", format.rate(one.messageAckRate)],
        countsUnacked(one) ? ["Unacked", format.plural(one.unackedMessages, "message")] : null,
        one.lastAckedTimestamp || one.consumers?.length ? ["Last ack", format.ago(one.lastAckedTimestamp)] : null,
        one.msgDelayed ? ["Delayed", format.entries(one.msgDelayed)] : null,
        one.msgRateRedeliver > 0 ? ["Redelivered/s", format.rate(one.msgRateRedeliver)] : null,
        oldest,
    ];
}

function consumersDraw(one, kind) {
    const consumers = kind.isInner ? one.queue?.consumer_details : one.consumers ?? [];
    if (!consumers?.length) return !consumers || one.blockedReason || kind.cannotMove ? null : h("p", { class: "weak" }, "No consumer is connected.");
    if (kind.isInner) return table(queueConsumerColumns, consumers, (consumer) => `${consumer.consumer_tag} ${consumer.channel_details.name}`);
    return table(consumerColumns.filter(({ title }) => title !== "Unacked" || countsUnacked(one)), consumers, (consumer) => `${consumer.consumerName} ${consumer.address}`);
}

function subscriptionDraw(page, key, one) {
    const kind = kindOf(page.name, key, one);
    const isDurable = one.isDurable !== false;
    return h("section", { class: "card", "data-key": key, "aria-label": `Subscription ${key}` },
        h("div", { class: "head" },
            h("h3", { title: key }, kind.name ?? (kind.title ? shownNameOf(key) : key)), stateDraw(one),
            h("span", { class: "weak" }, [kind.title ?? (one.type === "None" ? null : one.type), isDurable ? null : "not durable", one.isReplicated ? "replicated" : null].filter(Boolean).join(" · ")),
            h("span", { class: "actions" }, isDurable ? actionsDraw(page, key, one, kind) : null)),
        why(page.name, key, one, page.reasons.get(key)),
        h("dl", { class: "figures" }, figuresOf(page.name, key, one).filter(Boolean).map(([title, value]) => h("div", null, h("dt", null, title), h("dd", null, value)))),
        queueFiguresDraw(one), consumersDraw(one, kind));
}

export function subscriptionsDraw(page) {
    const all = Object.entries(page.stats.subscriptions ?? {}).sort(([a, x], [b, y]) => y.msgBacklog - x.msgBacklog || (a < b ? -1 : 1));
    if (all.length) return all.map(([key, one]) => subscriptionDraw(page, key, one));
    return h("div", { class: "empty" }, "No subscriptions. Messages are kept for 7 days, unless a retention is set.");
}
