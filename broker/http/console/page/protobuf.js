// Decodes Protocol Buffers to JavaScript values. A type is a Map from field numbers to {name, kind, isRepeated}, with `type` for
// a message and `symbols` for an enum. A field that the type lacks is shown by its number, as "#7".
import { DEPTH_MAX, hex, NAME_STEP, shortFloat, STEPS_MAX } from "./avro.js";

const [VARINT, FIXED64, SIZED, GROUP, GROUP_END, FIXED32] = [0, 1, 2, 3, 4, 5];
const loose = new TextDecoder("utf-8", { ignoreBOM: true }), strict = new TextDecoder("utf-8", { fatal: true });
const UNKNOWN = new Map();

class LimitError extends RangeError {}

class Reader {
    // All readers of one payload share the budget.
    constructor(bytes, budget) {
        Object.assign(this, { bytes, budget, at: 0 });
    }

    get hasMore() {
        return this.at < this.bytes.length;
    }

    spend(steps) {
        this.budget.steps -= steps;
        if (this.budget.steps < 0) throw new LimitError("it has too many values");
    }

    take(size) {
        if (this.at + size > this.bytes.length) throw new RangeError("it ends within a field");
        this.at += size;
        return this.bytes.subarray(this.at - size, this.at);
    }

    varint() {
        for (let value = 0n, shift = 0n; shift < 70n && this.hasMore; shift += 7n) {
            const byte = this.bytes[this.at++];
            value |= BigInt(byte & 127) << shift;
            if (byte < 128) return BigInt.asUintN(64, value);
        }
        throw new RangeError("it has a number without an end");
    }

    // Returns a BigInt, bytes, or the DataView of a number with a fixed size.
    value(wire) {
        if (wire === VARINT) return this.varint();
        if (wire === SIZED) return this.take(Number(this.varint()));
        if (wire !== FIXED32 && wire !== FIXED64) throw new TypeError(`it has a field of the wire type ${wire}`);
        const bytes = this.take(wire === FIXED32 ? 4 : 8);
        return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    }
}

const zigzag = (value) => (value >> 1n) ^ -(value & 1n);

// For each kind its wire type, and how its value is read.
const scalars = new Map(Object.entries({
    INT32: [VARINT, (value) => BigInt.asIntN(32, value)], INT64: [VARINT, (value) => BigInt.asIntN(64, value)],
    UINT32: [VARINT, (value) => BigInt.asUintN(32, value)], UINT64: [VARINT, (value) => value],
    SINT32: [VARINT, zigzag], SINT64: [VARINT, zigzag],
    BOOL: [VARINT, (value) => value !== 0n], ENUM: [VARINT, (value) => BigInt.asIntN(32, value)],
    FIXED32: [FIXED32, (view) => view.getUint32(0, true)], SFIXED32: [FIXED32, (view) => view.getInt32(0, true)],
    FIXED64: [FIXED64, (view) => view.getBigUint64(0, true)], SFIXED64: [FIXED64, (view) => view.getBigInt64(0, true)],
    FLOAT: [FIXED32, (view) => shortFloat(view.getFloat32(0, true))], DOUBLE: [FIXED64, (view) => view.getFloat64(0, true)],
    STRING: [SIZED, (bytes) => loose.decode(bytes)], BYTES: [SIZED, hex],
}));

// Beyond 2^53 a number stays a BigInt, so that no digit is lost.
function scalarRead(reader, { kind, symbols }) {
    const [wire, convert] = scalars.get(kind), exact = convert(reader.value(wire));
    const value = typeof exact === "bigint" && Number.isSafeInteger(Number(exact)) ? Number(exact) : exact;
    const symbol = symbols?.get(value);
    reader.spend(1 + (symbol?.length ?? 0) / NAME_STEP);
    return symbol ?? value;
}

// Returns null unless the bytes are UTF-8 without control characters.
export function readableText(bytes) {
    try {
        const text = strict.decode(bytes);
        return /[\0-\x08\x0e-\x1f]/.test(text) ? null : text;
    } catch {
        return null;
    }
}

// The wire type does not tell a text from a message, nor an integer of fixed size from a float.
function unknownRead(reader, wire, number, depth) {
    if (wire === VARINT) return scalarRead(reader, { kind: "INT64" });
    if (wire === GROUP) return messageRead(reader, UNKNOWN, depth + 1, undefined, number);
    const value = reader.value(wire);
    if (wire === FIXED32) return `float ${shortFloat(value.getFloat32(0, true))} or integer ${value.getInt32(0, true)}`;
    if (wire === FIXED64) return `double ${value.getFloat64(0, true)} or integer ${value.getBigInt64(0, true)}`;
    reader.spend(value.length / NAME_STEP);
    try {
        return readableText(value) ?? messageRead(new Reader(value, reader.budget), UNKNOWN, depth + 1);
    } catch (error) {
        if (error instanceof LimitError) throw error;
        return hex(value);
    }
}

// Returns false if the wire type is not that of the field. The parts of a message that occurs twice are merged.
function knownRead(reader, wire, number, field, depth, out) {
    const { name, kind, isRepeated, type = UNKNOWN } = field, before = isRepeated ? undefined : out[name];
    const add = (value) => (isRepeated ? (out[name] ??= []).push(value) : (out[name] = value));
    if (kind === "MESSAGE" && wire === SIZED) add(messageRead(new Reader(reader.value(wire), reader.budget), type, depth + 1, before));
    else if (kind === "GROUP" && wire === GROUP) add(messageRead(reader, type, depth + 1, before, number));
    else if (scalars.get(kind)?.[0] === wire) add(scalarRead(reader, field));
    else if (scalars.has(kind) && isRepeated && wire === SIZED)
        for (const packed = new Reader(reader.value(wire), reader.budget); packed.hasMore;) add(scalarRead(packed, field));
    else return false;
    return true;
}

function messageRead(reader, type, depth, out = Object.create(null), group = 0) {
    if (depth > DEPTH_MAX) throw new LimitError(`it is nested more than ${DEPTH_MAX} levels deep`);
    if (Object.getPrototypeOf(out) !== null) throw new TypeError("the schema has two fields of one name");
    while (reader.hasMore) {
        const tag = reader.varint(), wire = Number(tag & 7n), number = Number(tag >> 3n), field = type.get(number);
        if (!number) throw new TypeError("it has a field with the number 0");
        if (wire === GROUP_END && number === group) return out;
        reader.spend(1 + (field?.name.length ?? 0) / NAME_STEP);
        if (field && knownRead(reader, wire, number, field, depth, out)) continue;
        const name = `#${number}`, value = unknownRead(reader, wire, number, depth);
        if (Array.isArray(out[name])) out[name].push(value);
        else out[name] = name in out ? [out[name], value] : value;
    }
    if (group) throw new RangeError("it ends within a group");
    return out;
}

export function decodeProtobuf(bytes, type) {
    return messageRead(new Reader(bytes, { steps: STEPS_MAX }), type, 1);
}
