// Policies of a single topic, which take precedence over those of its namespace.
import { get } from "./api.js";
import { h } from "./dom.js";
import * as format from "./format.js";
import { live } from "./live.js";
import * as notice from "./notice.js";
import { describe, editors, policyChooser, policyDialog } from "./policies.js";
import { pathOf } from "./topic_names.js";
import { waitingDraw } from "./widgets.js";

const INTERVAL_MS = 5000;

function retentionDraw(stats, applied) {
    const isOfKafka = stats.kafkaRetentionLimitMs !== undefined;
    if (!isOfKafka && !applied) return null;
    return h("p", null, "Retention in effect: ", h("b", null, isOfKafka ? format.retention(stats.kafkaRetentionLimitMs, stats.kafkaRetentionLimitBytes) : format.retentionPolicy(applied)), ".",
        isOfKafka ? " Kafka's or RocketMQ's clients use this topic, so its configs and their defaults count too." : null,
        stats.kafkaCompacts ? " Compaction keeps only the last record of each key." : null);
}

// `retention` and `timeToLive` are those in effect, which may be the namespace's or the brokers'.
async function policiesLoad(base) {
    const known = editors.filter(({ topic }) => topic);
    const routes = ["retention?applied=true", "messageTTL?applied=true", ...known.map(({ topic }) => topic)];
    const [retention, timeToLive, ...values] = await Promise.all(routes.map((route) => get(`${base}/${route}`)));
    return { retention, timeToLive, rows: known.map((editor, i) => ({ editor, value: values[i] })).filter(({ value }) => value !== null) };
}

export function policiesTab(page) {
    const base = pathOf(page.name);
    let policies = null, fault = null;
    const updates = live(() => policiesLoad(base), (result, error) => {
        policies = result;
        fault = error;
        page.draw();
    }, INTERVAL_MS);
    const change = (editor) => notice.attempt(() => policyDialog(editor, base, "topic", page.name.local, updates.now));
    const policiesDraw = ({ retention, timeToLive, rows }) => [
        retentionDraw(page.stats, retention),
        h("p", null, "Time to live in effect: ", h("b", null, format.timeToLive(timeToLive)), "."),
        rows.length ? h("dl", { class: "facts" }, rows.map(({ editor, value }) => [h("dt", null, editor.title), h("dd", null, describe(editor, value), h("button", { class: "quiet", "aria-label": `Change ${editor.title}`, onclick: () => change(editor) }, "Change…"))]))
            : h("div", { class: "empty" }, "The topic has no policies of its own: those of its namespace hold."),
        h("p", null, policyChooser("topic", change)),
    ];
    return { draw: () => (policies ? policiesDraw(policies) : waitingDraw(fault)), close: updates.stop };
}
