// The line below the header: what went wrong and what to do, or what was done.
import { h, render } from "./dom.js";
import * as session from "./session.js";

const notices = new Map();  // by subject, so that a later result replaces the earlier one
const root = document.getElementById("notice");

// Several requests may fail for one reason, which is shown once.
function draw() {
    const distinct = new Map([...notices].map((pair) => [pair[1].text, pair]));
    render(root, [...distinct.values()].map(([subject, { kind, text, more, retry }]) =>
        h("div", { class: `notice ${kind}`, "data-key": subject },
            h("p", null, text, more ? h("span", { class: "more" }, ` ${more}`) : null),
            retry ? h("button", { class: "quiet", onclick: retry }, "Try again") : null,
            h("button", { class: "quiet", "aria-label": "Close this message", onclick: () => clear(subject) }, "×"))));
}

function show(subject, notice) {
    notices.set(subject, { ...notice, address: location.hash });
    draw();
}

export function clear(subject) {
    if (notices.delete(subject)) draw();
}

// A notice belongs to the address at which it was given. An action that opens another page sets the address first.
export function clearOtherPages() {
    for (const [subject, { address }] of notices) if (address !== location.hash) clear(subject);
}

export function done(subject, text) {
    show(subject, { kind: "done", text });
}

function adviceFor(error) {
    const name = session.current()?.name;
    if (error.status === 0) return "If the broker stays away, open the console of another broker.";
    if (error.status === 401 || error.status === 403)
        return `${name ? `The role “${name}”` : "A client that is not signed in"} lacks this permission. Sign in with another role, or ask an administrator to grant it.`;
    return error.status === 503 || error.status === 429 ? "This often ends by itself." : "";
}

// `isStale`: the page still shows an earlier answer.
export function failed(subject, error, { retry, isStale } = {}) {
    const more = [isStale && "The page shows the last answer and tries again every few seconds.", adviceFor(error)].filter(Boolean).join(" ");
    show(subject, { kind: [0, 429, 503].includes(error.status) ? "waiting" : "failed", text: error.message, more, retry });
    if (error.status === undefined) console.error(error);
}

// Runs what a button starts, such as the request that precedes a dialog, and offers to repeat it if it fails.
export async function attempt(action) {
    clear("done");
    try {
        await action();
    } catch (error) {
        failed("done", error, { retry: () => attempt(action) });
    }
}
