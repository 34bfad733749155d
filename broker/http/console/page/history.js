// The last hour of the cluster, a namespace or a topic, as the brokers have kept it.
import { askEachBroker, seriesSum } from "./brokers.js";
import { chart } from "./chart.js";
import { h } from "./dom.js";
import * as format from "./format.js";
import { BACKLOG_UNIT } from "./widgets.js";

const FIGURES = ["msgRateIn", "msgRateOut", "msgThroughputIn", "msgThroughputOut", "msgBacklog"];

export async function historyLoad(route) {
    const { answers, missing } = await askEachBroker(route);
    const sums = FIGURES.map((key) => [key, seriesSum(answers.map((answer) => answer[key]))]);
    return { ...Object.fromEntries(sums), answers, missing, stepSeconds: answers[0].stepSeconds, endMs: Date.now() };
}

function gapOf({ answers, missing }) {
    if (missing.length) return `The charts lack the share of ${missing.join(", ")}, which gave no answer.`;
    return answers.every((answer) => answer.complete) ? null : "The charts may be too low: a broker keeps the history of its busiest topics and namespaces only.";
}

export function historyDraw(history) {
    if (!history) return h("div");
    const { stepSeconds, endMs } = history;
    const both = (key) => [{ title: "In", values: history[`${key}In`], number: 1 }, { title: "Out", values: history[`${key}Out`], number: 2 }];
    return h("div", null, h("div", { class: "charts" },
        chart(both("msgRate"), { title: "Messages/s", text: format.rate, stepSeconds, endMs }),
        chart(both("msgThroughput"), { title: "Bytes/s", text: format.bytes, isBytes: true, stepSeconds, endMs }),
        chart([{ values: history.msgBacklog, number: 3 }], { title: "Backlog", text: format.count, stepSeconds, endMs })),
    h("p", { class: "hint" }, [gapOf(history), BACKLOG_UNIT].filter(Boolean).join(" ")));
}
