// Dialogs that declare AMQP's objects, import definitions and publish a message.
import { ask, get, path } from "./api.js";
import { listenerRoute } from "./brokers.js";
import { openDialog } from "./dialog.js";
import { h } from "./dom.js";
import { fieldsOf, Preview } from "./form.js";
import * as format from "./format.js";
import { pageLink } from "./widgets.js";

const ROOT = "../v3/amqp", NOTES_MAX = 50;
const EXCHANGE_TYPES = ["direct", "fanout", "topic", "headers", "x-consistent-hash", "x-local-random", "x-delayed-message"];
const KINDS = { exchanges: "exchange", queues: "queue", bindings: "binding", policies: "policy", users: "user", permissions: "permission" };

// Numbers are sent as they were typed, since parsing would round long ones and turn 1.0 into an integer.
function objectOf(text, title) {
    let value;
    try {
        value = JSON.parse(text.trim() || "{}", (_, item, { source }) => (typeof item === "number" ? JSON.rawJSON(source) : item));
    } catch (error) {
        throw new Error(`${title} are not JSON: ${error.message}`);
    }
    if (value?.constructor !== Object) throw new Error(`${title} must be a JSON object.`);
    return value;
}

// AMQP permits such a name, but it would look like another one.
function typedName(text, title = "The name") {
    if (text !== text.trim()) throw new Error(`${title} begins or ends with a blank; remove it.`);
    return text;
}

// `content` gets the fields, and returns what openDialog needs.
const formDialog = (values, content, finished) => openDialog((update) => content(fieldsOf(values, update)), finished);
const argumentsField = (field, example) => field.lines("arguments", "Arguments (optional)", `A JSON object, such as ${example}`);

export function queueDialog(namespace, finished) {
    const values = { name: "", type: "", arguments: "" };
    formDialog(values, (field) => ({
        title: "Declare a queue", action: "Declare", isReady: values.name !== "",
        body: [field.text("name", "Name"), field.choice("type", "Type", [["", "default of the vhost"], "classic", "quorum", "stream"], "The queue is durable."),
               argumentsField(field, '{"x-message-ttl": 60000}')],
        async run() {
            const body = { durable: true, arguments: { ...objectOf(values.arguments, "The arguments"), ...(values.type ? { "x-queue-type": values.type } : {}) } };
            await ask("PUT", listenerRoute("amqp", namespace, "queue", { name: typedName(values.name) }), body);
            return "The queue was declared.";
        },
    }), finished);
}

export function exchangeDialog(namespace, finished) {
    const values = { name: "", type: "direct", internal: false, arguments: "" };
    formDialog(values, (field) => ({
        title: "Declare an exchange", action: "Declare", isReady: values.name !== "",
        body: [field.text("name", "Name"), field.choice("type", "Type", EXCHANGE_TYPES, "The exchange is durable."), field.check("internal", "Internal: only other exchanges publish to it"),
               argumentsField(field, values.type === "x-delayed-message" ? '{"x-delayed-type": "direct"}' : '{"alternate-exchange": "unrouted"}')],
        async run() {
            const { type, internal } = values, name = typedName(values.name);
            await ask("PUT", listenerRoute("amqp", namespace, "exchange", { name }), { durable: true, type, internal, arguments: objectOf(values.arguments, "The arguments") });
            return "The exchange was declared.";
        },
    }), finished);
}

export function bindingDialog(namespace, finished) {
    const values = { source: "", key: "", kind: "queue", destination: "", arguments: "" };
    formDialog(values, (field) => ({
        title: "Add a binding", action: "Bind", isReady: values.source !== "" && values.destination !== "",
        body: [field.text("source", "From the exchange"), field.text("key", "Routing key"), field.choice("kind", "To", [["queue", "a queue"], ["exchange", "another exchange"]]),
               field.text("destination", `Name of the ${values.kind}`), argumentsField(field, '{"x-match": "any", "region": "eu"}')],
        async run() {
            await ask("POST", listenerRoute("amqp", namespace, "binding", { source: values.source, [values.kind]: values.destination }),
                { routing_key: typedName(values.key, "The routing key"), arguments: objectOf(values.arguments, "The arguments") });
            return "The binding was added.";
        },
    }), finished);
}

export function vhostDialog() {
    const values = { name: "" };
    let namespace = null;
    formDialog(values, (field) => ({
        title: "Add a vhost", action: "Add", isReady: values.name !== "",
        body: [field.text("name", "Name"), h("p", null, "A vhost is a namespace, which is created with it. Other users than superusers need permissions there.")],
        async run() {
            await ask("PUT", ROOT + path`/vhost?vhost=${typedName(values.name)}`, {});
            namespace = (await get(`${ROOT}/vhosts?disable_stats=true`).catch(() => [])).find((one) => one.name === values.name)?.namespace;
            return "The vhost was added.";
        },
    }), () => {
        if (namespace) location.hash = pageLink("amqp", { namespace });
    });
}

export function publishDialog(namespace, exchange, finished) {
    const values = { key: "", payload: "", headers: "", persistent: true };
    formDialog(values, (field) => ({
        title: `Publish to ${exchange || "the default exchange"}`, action: "Publish",
        body: [field.text("key", "Routing key", exchange ? null : "The name of a queue."), field.lines("payload", "Payload", null, 5),
               field.lines("headers", "Headers (optional)", 'A JSON object, such as {"region": "eu"}'), field.check("persistent", "Persistent (delivery mode 2)"),
               h("p", null, "All queues that the exchange routes it to get it. It cannot be taken back.")],
        async run() {
            const properties = { delivery_mode: values.persistent ? 2 : 1, ...(values.headers.trim() ? { headers: objectOf(values.headers, "The headers") } : {}) };
            const { routed } = await ask("POST", listenerRoute("amqp", namespace, "publish", { name: exchange || "amq.default" }),
                { routing_key: values.key, payload: values.payload, payload_encoding: "string", properties });
            if (!routed) throw new Error("No queue is bound for this message, so it was dropped.");
            return "The message was published.";
        },
    }), finished);
}

// IMPORTING. The file is sent as it is, since parsing would round its long numbers.

function reportDraw(report) {
    const counts = Object.entries(KINDS).filter(([key]) => report[key]).map(([key, one]) => format.plural(report[key], one, key)), notes = report.notes ?? [];
    return [
        h("p", null, `The file has ${[format.plural(report.namespaces.length, "vhost"), ...counts].join(", ")}.`),
        notes.length ? [h("p", null, "Not taken over:"), h("ul", null, notes.slice(0, NOTES_MAX).map((note) => h("li", null, note)),
            notes.length > NOTES_MAX ? h("li", null, `and ${notes.length - NOTES_MAX} more`) : null)] : null,
    ];
}

export function importDialog(namespace, isSuperuser, finished) {
    const values = { file: null, scope: isSuperuser ? "all" : "one", skips: false };
    function send(isDryRun) {
        const query = { "dry-run": isDryRun, "skip-invalid": values.skips };
        const route = values.scope === "all" ? `${ROOT}/definitions?${new URLSearchParams(query)}` : listenerRoute("amqp", namespace, "definitions", query);
        return values.file ? ask("POST", route, values.file) : null;
    }
    const preview = new Preview(() => send(true));
    openDialog((update) => {
        const field = fieldsOf(values, () => {
            preview.ask(update);
            update();
        });
        return {
            title: "Import definitions", action: "Import", isReady: Boolean(preview.result),
            body: [field.file("file", "File", "As RabbitMQ exports it. It is checked first."),
                   field.choice("scope", "It has", [["all", "vhosts and users of a whole broker"], ["one", "one vhost, which goes into this one"]].slice(isSuperuser ? 0 : 1)),
                   field.check("skips", "Leave out objects that cannot be created"), preview.draw(reportDraw),
                   h("p", null, "Nothing is deleted. Policies, users and permissions of the same name may be replaced.")],
            run: async () => `The definitions were imported. Created or replaced: ${format.count((await send(false)).changed)}.`,
        };
    }, finished);
}
