// The broker's judgement of the cluster (broker/health), as `geminga status` shows it. The page judges nothing itself.
import { get } from "./api.js";
import { h } from "./dom.js";
import * as format from "./format.js";
import { tag } from "./widgets.js";

// The broker waits 5 s for other servers, so an answer that takes longer is late.
const INTERVAL_MS = 2000, LATE_MS = 7000;

function healthOf({ state, problems, notes, facts }) {
    const brokers = Object.entries(facts.load?.brokers ?? {}).map(([id, report]) => ({ id, ...report, isLeader: id === facts.leader?.brokerId, isSilent: facts.views[id] === null }));
    return {
        state, problems, notes, brokers: brokers.sort((a, b) => a.id.localeCompare(b.id)),
        absent: facts.absent ?? [], storage: facts.bookies, servers: facts.servers ?? [], settings: facts.config,
    };
}

// Calls `show` with each judgement. While none comes, it gets the last one with `error` set: its findings no longer count.
// Unlike with live(), slow answers do not slow the questions down, since they mean that a server hangs.
export function healthWatch(show) {
    let last = { brokers: [], absent: [], servers: [], settings: {} }, timer = 0, isStopped = false;
    const fail = (error) => isStopped || show({ ...last, state: "unknown", problems: [], notes: [], error });

    async function run() {
        if (!document.hidden || !last.state) {
            timer = setTimeout(fail, LATE_MS, new Error(`The broker at ${location.host} has not answered for ${LATE_MS / 1000} s.`));
            await get("health").then((report) => isStopped || show(last = healthOf(report)), fail);
            clearTimeout(timer);
        }
        if (!isStopped) timer = setTimeout(run, INTERVAL_MS);
    }
    run();
    return () => {
        isStopped = true;
        clearTimeout(timer);
    };
}

export function verdictDraw({ state, problems, absent }) {
    const stopped = absent.filter((one) => one.stoppedMs).map((one) => one.id);
    return [
        state === "healthy" ? tag("No problems", "good") : state === "unknown" ? tag("Health is unknown", "warn") : tag(format.plural(problems.length, "problem"), "bad"),
        stopped.length ? tag(`Stopped: ${stopped.join(", ")}`, "warn") : null,
    ];
}

function findingDraw({ kind, text, command, entry, runbook, isUnknown }, color) {
    return h("p", { class: `notice ${isUnknown ? "waiting" : color}`, "data-kind": kind },
        h("span", null, text, command ? [" ", h("code", null, command)] : null, entry ? h("span", { class: "more" }, ` See ${entry} in ${runbook}.`) : null));
}

export function findingsDraw({ problems, notes, error }) {
    return h("div", { class: "faults" },
        error ? findingDraw({ kind: "noAnswer", isUnknown: true, text: `${error.message} What this page shows may be out of date.` }) : null,
        problems.map((one) => findingDraw(one, "failed")),
        notes.length ? h("details", { class: "more-rows" }, h("summary", null, format.plural(notes.length, "note")), notes.map((one) => findingDraw(one, ""))) : null);
}
