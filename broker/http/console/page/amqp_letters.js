// The first messages of an AMQP queue, and the queues that get dead letters.
import { ask, get, getIfAllowed } from "./api.js";
import { listenerRoute } from "./brokers.js";
import { fromBase64, longsKept, payloadText, plain } from "./decode.js";
import { openDialog } from "./dialog.js";
import { h } from "./dom.js";
import * as format from "./format.js";
import * as notice from "./notice.js";
import { table } from "./table.js";
import { pageLink, tag } from "./widgets.js";

const MESSAGES_MAX = 20, PAYLOAD_BYTES = 16 << 10, VHOSTS_MAX = 20, QUEUES_MAX = 50, SOURCES_SHOWN = 3;

// MESSAGES

function messageDraw({ payload, payload_bytes: size, exchange, routing_key: key, properties: { headers = {}, ...properties } }) {
    const bytes = fromBase64(payload), { text } = bytes.length < size ? plain(bytes, true) : payloadText(bytes, null);
    const { "x-death": deaths, ...others } = headers, death = Array.isArray(deaths) ? deaths[0] : null;
    const facts = [["Exchange", exchange || "(default)"], ["Routing key", key], ["Size", format.bytes(size)], ...Object.entries(properties), ...Object.entries(others)];
    return h("details", { class: "letter" },
        h("summary", null, death?.reason ? [tag(String(death.reason).replace("_", " "), "warn"), " ", h("span", { class: "weak" }, `in ${death.queue}, ${format.ago(1000 * death.time)}`)] : null,
            h("span", { class: "code cut" }, text.replace(/\s+/g, " ") || "(empty)")),
        h("dl", { class: "facts" }, facts.map(([title, value]) => [h("dt", null, title), h("dd", null, typeof value === "string" ? value : JSON.stringify(value))])),
        h("pre", { tabindex: 0 }, text));
}

export async function messagesDialog(namespace, name) {
    try {
        const messages = await ask("POST", listenerRoute("amqp", namespace, "get", { name }), { count: MESSAGES_MAX, ackmode: "peek", encoding: "base64", truncate: PAYLOAD_BYTES }, longsKept);
        openDialog(() => ({
            title: `Messages in ${name}`,
            body: [h("p", { class: "hint" }, messages.length ? `Up to ${MESSAGES_MAX} ready messages, the next one first. They stay in the queue.` : "No message is ready."), messages.map(messageDraw)],
        }));
    } catch (error) {
        notice.failed("done", error);
    }
}

// DEAD-LETTER QUEUES

// As a topic exchange compares a key with the pattern of a binding.
function wordsMatch(pattern, key) {
    const words = key.split(".");
    let reached = [0];  // the numbers of words that the pattern so far may have taken, ascending
    for (const part of pattern.split(".")) {
        if (!reached.length) return false;
        reached = part === "#" ? Array.from({ length: words.length + 1 - reached[0] }, (_, i) => reached[0] + i)
            : reached.filter((at) => at < words.length && (part === "*" || part === words[at])).map((at) => at + 1);
    }
    return reached.includes(words.length);
}

// The queues that a message may reach. `key` is undefined if each letter keeps its own.
function targetsOf(exchanges, name, key, seen = new Set()) {
    const exchange = exchanges.get(name);
    if (name === "") return key === undefined ? [] : [key];
    if (!exchange || seen.has(name)) return [];
    seen.add(name);
    const matches = ({ routing_key: bound }) => key === undefined || (exchange.type === "direct" ? bound === key : exchange.type !== "topic" || wordsMatch(bound, key));
    return exchange.bindings.filter(matches).flatMap((one) => (one.destination_type === "queue" ? [one.destination] : targetsOf(exchanges, one.destination, key, seen)));
}

// Returns rows of {namespace, name, sources}.
async function letterQueuesOf(namespace) {
    const list = (last) => getIfAllowed(listenerRoute("amqp", namespace, last, { disable_stats: true }), []);
    const settingOf = (queue, name) => queue.arguments[`x-${name}`] ?? queue.effective_policy_definition?.[name];
    const queues = await list("queues"), sources = queues.filter((queue) => settingOf(queue, "dead-letter-exchange") !== undefined);
    if (!sources.length) return [];
    const exchanges = new Map((await list("exchanges")).map((one) => [one.name, { ...one, bindings: [] }]));
    for (const binding of await list("bindings")) exchanges.get(binding.source)?.bindings.push(binding);
    const rows = new Map(queues.map(({ name }) => [name, { namespace, name, sources: [] }]));
    for (const queue of sources) {
        for (const target of new Set(targetsOf(exchanges, settingOf(queue, "dead-letter-exchange"), settingOf(queue, "dead-letter-routing-key"))))
            rows.get(target)?.sources.push(queue.name);
    }
    return [...rows.values()].filter((row) => row.sources.length);
}

// `namespace` "": all vhosts, which only a superuser can list.
export async function letterQueuesLoad(namespace) {
    const spaces = namespace ? [namespace] : (await getIfAllowed("../v3/amqp/vhosts?disable_stats=true", [])).map((one) => one.namespace);
    const all = (await Promise.all(spaces.slice(0, VHOSTS_MAX).map(letterQueuesOf))).flat();
    const rows = await Promise.all(all.slice(0, QUEUES_MAX).map(async (row) =>
        ({ ...row, ready: (await get(listenerRoute("amqp", row.namespace, "queue", { name: row.name })).catch(() => null))?.messages_ready })));
    return { rows: rows.sort((a, b) => (b.ready ?? 0) - (a.ready ?? 0)), isComplete: spaces.length <= VHOSTS_MAX && all.length <= QUEUES_MAX };
}

const queueColumns = [
    { title: "Queue", name: "name", cell: ({ namespace, name }) => h("a", { href: pageLink("amqp", { namespace, name }) }, name) },
    { title: "Namespace", minor: true, name: "weak", cell: (row) => row.namespace },
    { title: "Letters of", minor: true, name: "name", cell: ({ sources }) => sources.slice(0, SOURCES_SHOWN).join(", ") + (sources.length > SOURCES_SHOWN ? ` and ${sources.length - SOURCES_SHOWN} more` : "") },
    { title: "Waiting", isNumber: true, cell: (row) => format.count(row.ready) },
    { title: "", isNumber: true, cell: (row) => h("button", { class: "quiet", onclick: () => messagesDialog(row.namespace, row.name) }, "Show messages") },
];

export function letterQueuesDraw({ rows, isComplete, fault }) {
    if (fault) return h("p", { class: "fault" }, `AMQP's queues cannot be listed now: ${fault}`);
    if (!rows.length && isComplete) return null;
    return [h("h2", null, "AMQP queues"), table(queueColumns, rows, (row) => `${row.namespace} ${row.name}`),
            h("p", { class: "hint" }, "Queues to which a dead-letter exchange routes.", isComplete ? null : ` At most ${QUEUES_MAX} of the first ${VHOSTS_MAX} vhosts are shown.`)];
}
