// The dialog that publishes one message.
import { ask, getIfExists, path } from "./api.js";
import { openDialog } from "./dialog.js";
import { h } from "./dom.js";
import { fieldsOf } from "./form.js";
import { pathOf } from "./topic_names.js";

// As in Pulsar, a request that names no schema would give the topic the schema STRING.
const NO_SCHEMA = JSON.stringify({ type: "BYTES" });

function propertiesOf(text) {
    const properties = new Map();
    for (const line of text.split("\n").filter((one) => one.trim())) {
        const at = line.indexOf("="), name = line.slice(0, Math.max(0, at)).trim();
        if (!name) throw new Error(`Write the property “${line}” as name=value.`);
        if (properties.has(name)) throw new Error(`The property “${name}” is given twice.`);
        properties.set(name, line.slice(at + 1));
    }
    return Object.fromEntries(properties);
}

export async function sendDialog(name, finished) {
    const schema = await getIfExists(path`schemas/${name.tenant}/${name.namespace}/${name.local}/schema`);
    const values = { key: "", properties: "", payload: "" }, fields = fieldsOf(values, () => {});
    const hint = schema?.type === "AVRO" ? 'Write it as JSON. Values of a union name their type: {"name": {"string": "Ann"}}' : null;

    async function run() {
        const message = { payload: values.payload, properties: propertiesOf(values.properties), ...(values.key && { key: values.key }) };
        const answer = await ask("POST", `../../topics/${pathOf(name)}`, { messages: [message], ...(schema ? { schemaVersion: schema.version } : { valueSchema: NO_SCHEMA }) });
        const [result] = answer.messagePublishResults;
        if (result.errorCode) throw new Error(result.errorMsg);
        const [ledger, entry, partition] = result.messageId.split(":");
        return `The message was stored as ${ledger}:${entry}${partition < 0 ? "" : ` in partition ${partition}`}.`;
    }
    openDialog(() => ({ title: `Send a message to ${name.local}`, action: "Send", run, body: [
        fields.text("key", "Key (optional)", "It chooses the partition, as in Pulsar's Java client."),
        fields.lines("properties", "Properties (optional)", "One name=value on each line."),
        fields.lines("payload", schema ? `Payload for the schema ${schema.type}` : "Payload", hint, 6),
        h("p", null, "All subscriptions of the topic get it. It cannot be taken back."),
    ] }), finished);
}
