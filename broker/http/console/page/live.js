// Repeats a request while a page is open and visible. After an error it goes on, so that the page recovers by itself when
// the broker is back.
import * as notice from "./notice.js";

const INTERVAL_MS = 3000;
// A request that takes long, as with a million topics, is repeated less often.
const PAUSE_FACTOR = 3, PAUSE_MAX_MS = 15000;

let count = 0;

// Calls `load`, then `show(result)` or `show(null, error)`. After a transient error the page keeps an earlier result, and the
// notice says so. Returns functions that run it at once and that stop it.
export function live(load, show, interval = INTERVAL_MS) {
    const subject = `load-${++count}`;
    let timer = 0, isStopped = false, round = 0, hasResult = false;

    async function run() {
        clearTimeout(timer);
        const own = ++round, began = performance.now();
        try {
            const result = await load();
            if (isStopped || own !== round) return;
            notice.clear(subject);
            show(result);
            hasResult = true;
        } catch (error) {
            if (isStopped || own !== round) return;
            hasResult &&= Boolean(error.isTransient);
            notice.failed(subject, error, { retry: run, isStale: hasResult });
            if (!hasResult) show(null, error);
        }
        if (!document.hidden) timer = setTimeout(run, Math.max(interval, Math.min(PAUSE_MAX_MS, PAUSE_FACTOR * (performance.now() - began))));
    }

    function onVisible() {
        if (!document.hidden) run();
    }
    document.addEventListener("visibilitychange", onVisible);
    run();
    return {
        now: run,
        stop() {
            isStopped = true;
            clearTimeout(timer);
            notice.clear(subject);
            document.removeEventListener("visibilitychange", onVisible);
        },
    };
}
