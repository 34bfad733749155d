// Keys and payloads as text, by their schema.
import { decodeAvro, DEPTH_MAX, hex, shortFloat } from "./avro.js";
import { decodeProtobuf, readableText } from "./protobuf.js";
import { listedType, nativeType } from "./protobuf_schema.js";

const HEX_MAX = 4096, CHARACTER_BYTES_MAX = 4;
const numbers = { INT8: "getInt8", INT16: "getInt16", INT32: "getInt32", INT64: "getBigInt64", DOUBLE: "getFloat64" };
const times = new Set(["DATE", "TIMESTAMP", "INSTANT"]);

export function fromBase64(text) {
    const letters = atob(text);
    return new Uint8Array(letters.length).map((_, i) => letters.charCodeAt(i));
}

function viewOf(bytes) {
    return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

function print(value) {
    const isBeyondJson = (item) => typeof item === "bigint" || (typeof item === "number" && !Number.isFinite(item));
    return JSON.stringify(value, (_, item) => (isBeyondJson(item) ? String(item) : item), 2) ?? "";
}

// A reviver for JSON.parse: an integer beyond 2^53 keeps its digits for JSON.stringify.
export const longsKept = (_, value, { source }) => (Number.isInteger(value) && !Number.isSafeInteger(value) ? JSON.rawJSON(source) : value);

// WITHOUT A SCHEMA

// Returns {text, kind}. Bytes that were cut may end within a character.
export function plain(bytes, isCut = false) {
    for (let spare = 0; spare < (isCut ? CHARACTER_BYTES_MAX : 1); spare++) {
        const text = readableText(bytes.subarray(0, bytes.length - spare));
        if (text !== null) return { text: isCut ? `${text} …` : text, kind: "text" };
    }
    return { text: hex(bytes.subarray(0, HEX_MAX)).replace(/(..)(?=.)/g, "$1 ") + (isCut || bytes.length > HEX_MAX ? " …" : ""), kind: "bytes" };
}

// Changes only white space, because parsing would round long numbers and drop repeated names.
function jsonIndent(text) {
    let depth = 0;
    const line = () => `\n${"  ".repeat(depth)}`;
    JSON.parse(text);
    return text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|\{\}|\[\]|[{}[\],:]|\s+/g, (token) => {
        const opens = token === "{" || token === "[", closes = token === "}" || token === "]";
        depth += opens - closes;
        if (depth > DEPTH_MAX) throw new RangeError("it is nested too deeply");
        if (opens || token === ",") return token + line();
        if (closes) return line() + token;
        return token === ":" ? ": " : token.trim();
    });
}

function json(bytes) {
    const found = plain(bytes);
    try {
        return found.kind === "text" ? { text: jsonIndent(found.text), kind: "JSON" } : found;
    } catch {
        return found;
    }
}

// SCHEMAS. A decoder takes a payload and its key, and returns a text.

function keyValueDecoder({ data, properties }) {
    const halves = JSON.parse(data);
    const [key, value] = ["key", "value"].map((name) => decoderOf({
        type: properties[`${name}.schema.type`], properties: JSON.parse(properties[`${name}.schema.properties`] || "{}"),
        data: typeof halves[name] === "string" ? halves[name] : JSON.stringify(halves[name] ?? ""),
    }));
    const both = (keyBytes, bytes) => `key: ${keyBytes ? key(keyBytes) : null}\nvalue: ${bytes ? value(bytes) : null}`;
    if (properties["kv.encoding.type"] === "SEPARATED") return (bytes, keyBytes) => both(keyBytes, bytes);
    return (bytes) => {
        // Each half follows its size, which is -1 for null.
        const half = (at) => (viewOf(bytes).getInt32(at) < 0 ? null : bytes.subarray(at + 4, at + 4 + viewOf(bytes).getInt32(at)));
        return both(half(0), half(4 + (half(0)?.length ?? 0)));
    };
}

function decoderOf(schema) {
    const { type } = schema, printing = (decode, definition) => (bytes) => print(decode(bytes, definition));
    if (type === "AVRO") return printing(decodeAvro, JSON.parse(schema.data));
    if (type === "PROTOBUF") return printing(decodeProtobuf, listedType(schema.properties));
    if (type === "PROTOBUF_NATIVE") {
        const { fileDescriptorSet, rootMessageTypeName } = JSON.parse(schema.data);
        return printing(decodeProtobuf, nativeType(fromBase64(fileDescriptorSet), rootMessageTypeName));
    }
    if (type === "KEY_VALUE") return keyValueDecoder(schema);
    if (type === "BOOLEAN") return (bytes) => String(viewOf(bytes).getInt8(0) !== 0);
    if (type === "FLOAT") return (bytes) => String(shortFloat(viewOf(bytes).getFloat32(0)));
    if (Object.hasOwn(numbers, type)) return (bytes) => String(viewOf(bytes)[numbers[type]](0));
    if (times.has(type)) return (bytes) => (bytes.length === 8 ? new Date(Number(viewOf(bytes).getBigInt64(0))).toISOString() : plain(bytes).text);
    return (bytes) => (type === "JSON" ? json(bytes) : plain(bytes)).text;
}

const decoders = new WeakMap();  // by schema

// Returns {text, kind}. A payload that does not fit its schema is shown as it is, with a fault.
export function payloadText(bytes, schema, key = null) {
    if (!schema) return json(bytes);
    try {
        if (!decoders.has(schema)) decoders.set(schema, decoderOf(schema));
        return { text: decoders.get(schema)(bytes, key), kind: schema.type };
    } catch (error) {
        return { ...plain(bytes), fault: `It cannot be decoded by its schema of type ${schema.type}: ${error.message}.` };
    }
}
