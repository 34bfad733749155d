// The list of messages: a line for each, which opens to its fields and its whole payload.
import { get, path } from "./api.js";
import { fromBase64, payloadText, plain } from "./decode.js";
import { h } from "./dom.js";
import * as format from "./format.js";
import { partitionOf, traceAddressOf } from "./topic_names.js";

const PREVIEW = 400, TEXT_MAX = 1000000;  // characters
const outcomes = { committed: "committed", aborted: "aborted: consumers do not get it", pending: "its outcome was not known when it was read" };

function exactTime(ms) {
    return ms > 0 ? `${format.time(ms)}.${String(ms % 1000).padStart(3, "0")}` : "–";
}

// Returns {text, kind, fault, isCut}. `schema` may be an error.
function contentOf(message, schema) {
    if (message.fault) return { text: "", kind: "unreadable", fault: `The payload cannot be shown: ${message.fault}.` };
    if (message.payload === null) return { text: "", kind: "null" };
    const bytes = fromBase64(message.payload);
    if (bytes.length < message.size) return { ...plain(bytes, true), isCut: true, fault: `These are its first ${format.bytes(bytes.length)}, not decoded.` };
    if (schema instanceof Error) return { ...plain(bytes), fault: `Its schema could not be read: ${schema.message}` };
    if (message.decodeFault) return { ...plain(bytes), fault: message.decodeFault };
    // The broker decodes the records of the schema registry.
    const content = message.decoded === undefined ? payloadText(bytes, schema, message.key === undefined ? null : fromBase64(message.key))
        : payloadText(new TextEncoder().encode(message.decoded), null);
    if (content.text.length <= TEXT_MAX) return content;
    return { ...content, text: content.text.slice(0, TEXT_MAX), fault: `These are its first ${format.count(TEXT_MAX)} characters.` };
}

// A binary key is shown in Base64, by which it can be searched.
function keyOf({ key, keySize }) {
    if (key === undefined) return null;
    const bytes = fromBase64(key), { text, kind } = plain(bytes, bytes.length < keySize);
    return kind === "text" ? { title: "Key", text } : { title: "Key in Base64", text: key };
}

function schemaText({ schemaId, schemaType, schemaVersion, unknownSchemaId }, { kind }) {
    if (schemaId !== undefined) return `${schemaType}, id ${schemaId} in the schema registry`;
    if (unknownSchemaId !== undefined) return `unknown, shown as ${kind}: it begins like a record with the id ${unknownSchemaId}, which the namespace's schema registry lacks`;
    return schemaVersion === undefined ? `none, shown as ${kind}` : `${kind}, version ${schemaVersion}`;
}

function factsDraw({ message, source, content, shownKey }) {
    const rows = [
        ["Message id", message.id], ["Partition", source.partition], ["Offset", message.offset], ["Published", exactTime(message.publishTime)],
        ["Event time", message.eventTime && exactTime(message.eventTime)], ["Deliver at", message.deliverAt && exactTime(message.deliverAt)],
        ["Producer", message.producer], ["Sequence id", message.sequenceId], [shownKey?.title, shownKey?.text], ["Transaction", outcomes[message.transaction]],
        ["Decoded key", message.decodedKey ?? message.keyDecodeFault], ["Schema", schemaText(message, content)],
        ["Size", format.bytes(message.size)], ["Chunks", message.chunks], ...message.properties.map(([name, value]) => [`Property ${name}`, value]),
        ["Properties left out", message.omittedProperties],
    ];
    return h("dl", { class: "facts" }, rows.filter(([, value]) => value !== null && value !== undefined).map(([title, value]) => [h("dt", null, title), h("dd", null, value)]));
}

function detailsDraw(row) {
    const { message, source, content } = row;
    return [
        factsDraw(row),
        source.kind === "log" ? h("p", null, h("a", { href: traceAddressOf(source.name.full, message.id.split(":", 2).join(":")) }, "Where is it?")) : null,
        content.fault ? h("p", { class: "fault" }, content.fault) : null,
        content.text ? h("pre", { tabindex: 0 }, content.text) : null,
    ];
}

function previewDraw({ message, content }) {
    if (!content) return "…";
    const tag = (kind, text) => [h("span", { class: `tag ${kind}` }, text), " "];
    return [
        message.transaction && message.transaction !== "committed" ? tag("warn", message.transaction) : null,
        content.fault && content.text && (message.schemaVersion ?? message.schemaId) !== undefined ? tag("warn", content.isCut ? "open to decode" : "not decoded") : null,
        content.text.slice(0, PREVIEW).replace(/\s+/g, " ") || tag("", message.fault ?? (message.payload === null ? "null" : "empty")),
    ];
}

export class MessageList {
    constructor(name, changed) {
        Object.assign(this, { name, changed, schemas: new Map() });
    }

    // Each version is read once, unless that fails.
    schemaOf({ schemaVersion: version }) {
        const { tenant, namespace, local } = this.name;
        if (version === undefined) return null;
        if (!this.schemas.has(version)) {
            this.schemas.set(version, get(path`schemas/${tenant}/${namespace}/${partitionOf(local)?.base ?? local}/schema/${version}`).catch((error) => {
                this.schemas.delete(version);
                return error;
            }));
        }
        return this.schemas.get(version);
    }

    async decode(row) {
        row.shownKey = keyOf(row.message);
        row.content = contentOf(row.message, await this.schemaOf(row.message));
        this.changed();
    }

    async toggle(row, isOpen) {
        row.isOpen = isOpen;
        this.changed();
        if (!isOpen || !row.content?.fault) return;
        try {
            if (row.content.isCut) row.message = await row.source.whole(row.message.id);
            await this.decode(row);
        } catch (error) {
            row.content.fault = `The rest of it could not be read: ${error.message}`;
            this.changed();
        }
    }

    rowDraw(row) {
        const { message, source } = row;
        row.decoding ??= this.decode(row);
        return h("details", { class: "message", "data-key": row.key, open: row.isOpen },
            h("summary", { onclick: (event) => this.toggle(row, !event.currentTarget.parentNode.open) },
                h("span", { class: "weak" }, exactTime(message.publishTime)),
                h("span", { class: "weak place" }, source.partition === null ? null : `${source.partition} · `, message.offset ?? message.id),
                h("span", { class: "key" }, (message.decodedKey ?? row.shownKey?.text)?.slice(0, PREVIEW)),
                h("span", { class: "code preview" }, previewDraw(row)),
                h("span", { class: "weak number minor" }, format.bytes(message.size))),
            row.isOpen && row.content ? detailsDraw(row) : null);
    }

    draw(rows) {
        if (!rows.length) return null;
        const counted = rows.filter((row) => row.message.offset !== undefined).length, place = counted === rows.length ? "Offset" : counted ? "Offset or id" : "Id";
        const heads = ["Published", rows[0].source.partition === null ? place : `Partition · ${place.toLowerCase()}`, "Key", "Payload"];
        return [h("div", { class: "message-heads weak" }, heads.map((head) => h("span", null, head)), h("span", { class: "number" }, "Size")),
                rows.map((row) => this.rowDraw(row))];
    }
}
