// Dialogs that change a subscription: reset, skip, delete. Each says what will happen to which messages.
import { ApiError, ask, get, resultOrError } from "./api.js";
import { openDialog } from "./dialog.js";
import { h } from "./dom.js";
import * as format from "./format.js";
import { pathOf, subscriptionPath } from "./topic_names.js";

function localNow(minutesAgo) {
    const date = new Date(Date.now() - minutesAgo * 60000);
    return new Date(date.getTime() - date.getTimezoneOffset() * 60000).toISOString().slice(0, 19);
}

function consumersText(subscription) {
    const count = subscription.consumers?.length ?? 0;
    return count ? ` Its consumers (${format.count(count)}) are disconnected for a moment and connect again by themselves.` : "";
}

// The size of what is delivered after a reset to `time`; "" if the topic is partitioned or the size is not known.
async function sizeSince(name, time) {
    try {
        const id = await get(`${pathOf(name)}/messageid/${time}`);
        return ` About ${format.bytes(await ask("PUT", `${pathOf(name)}/backlogSize`, id))} will be delivered.`;
    } catch {
        return "";
    }
}

export function resetDialog(name, key, subscription, isPartitioned, finished) {
    let where = "earliest", time = localNow(60), size = "", round = 0;

    async function measure(update) {
        const own = ++round;
        size = "";
        const found = isPartitioned ? "" : await sizeSince(name, where === "earliest" ? 0 : new Date(time).getTime());
        if (own !== round) return;
        size = found;
        update();
    }

    let isFirst = true;
    openDialog((update) => {
        const choose = (value) => () => {
            where = value;
            measure(update);
            update();
        };
        const at = new Date(time).getTime();
        const skips = where === "time" && subscription.msgBacklog > 0 && at > (subscription.earliestMsgPublishTimeInBacklog ?? 0);
        if (isFirst) queueMicrotask(() => measure(update));
        isFirst = false;
        return {
            title: `Reset ${key}`,
            body: [
                h("fieldset", null, h("legend", null, "Continue with"),
                    h("label", { class: "check" }, h("input", { type: "radio", name: "where", checked: where === "earliest", onchange: choose("earliest") }), "the oldest message that is stored"),
                    h("label", { class: "check" }, h("input", { type: "radio", name: "where", checked: where === "time", onchange: choose("time") }), "messages published since"),
                    h("input", { type: "datetime-local", step: 1, value: time, "aria-label": "Time", onchange: (event) => {
                        time = event.target.value;
                        choose("time")();
                    } })),
                h("p", null, `Messages from there on are delivered to ${key} again, also those that it has acknowledged.${size}${consumersText(subscription)} Other subscriptions do not change.`),
                skips ? h("p", { class: "why" }, "Waiting messages from before that time are skipped: they are not delivered, and may be deleted.") : null,
            ],
            action: "Reset",
            isDanger: skips,
            isReady: where === "earliest" || Number.isFinite(at),
            async run() {
                await ask("POST", `${subscriptionPath(name, key)}/resetcursor/${where === "earliest" ? 0 : at}`);
                return `${key} continues with ${where === "earliest" ? "the oldest message" : `messages since ${format.time(at)}`}.`;
            },
        };
    }, finished);
}

// The backlog in the statistics counts entries, so the broker reads the messages while the dialog is open. `text` names them,
// and `fault` is why they could not be counted.
class Waiting {
    constructor(name, key, subscription) {
        Object.assign(this, { route: `${subscriptionPath(name, key)}/countMessages`, isAsked: !subscription.msgBacklog, text: "The messages that wait", fault: null });
    }

    async count(update) {
        if (this.isAsked) return;
        this.isAsked = true;
        const answer = await resultOrError(get(this.route));
        if (answer instanceof Error) this.fault = answer;
        else this.text = answer.complete ? `The ${format.plural(answer.messages, "message that waits", "messages that wait")}` : `The ${format.count(answer.messages)} or more messages that wait`;
        update();
    }

    faultDraw() {
        return this.fault ? h("p", { class: "fault" }, `The messages cannot be counted: ${this.fault.message}`) : null;
    }
}

// A call of the broker reads a limited number of entries.
async function messagesSkip(route, key, wanted) {
    let skipped = 0, answer;
    const outcome = () => `${key} has skipped ${format.plural(skipped, "message")}.`;
    do {
        answer = await resultOrError(ask("POST", `${route}/skipMessages/${wanted - skipped}`));
        if (answer instanceof Error) return skipped ? new ApiError(answer.status, `${outcome()} Then: ${answer.message}`) : Promise.reject(answer);
        skipped += answer.messages;
    } while (!answer.complete && answer.messages);
    if (answer.undividedBatch) return `${outcome()} The next ${format.count(answer.undividedBatch)} are a batch, which this broker skips only as a whole.`;
    return skipped < wanted && answer.complete ? `${outcome()} No more were waiting.` : outcome();
}

// Entries that cannot be read can only be skipped by their number.
const UNREADABLE = new Set(["lostEntries", "unreadableEntry", "storageUnavailable"]);

export function skipDialog(name, key, subscription, isPartitioned, finished) {
    const route = subscriptionPath(name, key), waiting = new Waiting(name, key, subscription), counts = { messages: 1, entries: 1 };
    let what = isPartitioned ? "all" : UNREADABLE.has(subscription.blockedReason) ? "entries" : "messages";
    const isUnreadable = what === "entries";

    async function run() {
        if (what === "messages") return messagesSkip(route, key, counts.messages);
        await ask("POST", `${route}/${what === "all" ? "skip_all" : `skip/${counts.entries}`}`);
        return `${key} has skipped ${what === "all" ? "its backlog" : `at most ${format.entries(counts.entries)}`}.`;
    }
    openDialog((update) => {
        const choose = (value) => {
            what = value;
            update();
        };
        const choice = (value, ...label) => h("label", { class: "check", "data-key": value }, h("input", { type: "radio", name: "what", checked: what === value, onchange: () => choose(value) }), label);
        const next = (unit, title) => choice(unit, "the next", h("input", { type: "number", min: 1, value: counts[unit], "aria-label": `Number of ${unit}`, oninput(event) {
            counts[unit] = Number(event.target.value);
            event.target.previousElementSibling.checked = true;
            choose(unit);
        } }), title);
        waiting.count(update);
        return {
            title: `Skip messages of ${key}`,
            body: [
                h("fieldset", null, h("legend", null, "Skip"),
                    isPartitioned ? null : next("messages", "messages"),
                    !isPartitioned && (isUnreadable || waiting.fault) ? next("entries", "entries, each of which may be a batch") : null,
                    choice("all", "the whole backlog")),
                h("p", null, what === "all" ? `${waiting.text} now, and all that arrive until you skip, count` : "They count",
                    ` as acknowledged, and are not delivered to ${key} any more. Other subscriptions do not change. A reset brings the messages back only while a retention or another subscription keeps them.`),
                waiting.faultDraw(),
            ],
            action: "Skip",
            isDanger: true,
            isReady: what === "all" || (Number.isSafeInteger(counts[what]) && counts[what] > 0),
            run,
        };
    }, finished);
}

export function deleteDialog(name, key, subscription, finished) {
    const consumers = subscription.consumers?.length ?? 0, waiting = new Waiting(name, key, subscription);
    async function run() {
        await ask("DELETE", `${subscriptionPath(name, key)}?force=${consumers > 0}`);
        return `Subscription ${key} is deleted.`;
    }
    openDialog((update) => {
        waiting.count(update);
        return { title: `Delete subscription ${key}`, action: "Delete", isDanger: true, confirm: key, run, body: h("div", null,
            h("p", null, `${key} forgets which messages it has acknowledged.`, subscription.msgBacklog ? ` ${waiting.text} for it may be deleted from the topic.` : "",
                consumers ? ` ${format.plural(consumers, "consumer")} will be disconnected. If they connect again, a new subscription begins with new messages.` : ""),
            waiting.faultDraw()) };
    }, finished);
}
