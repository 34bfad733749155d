// Decodes Avro's binary form (Avro specification, "Binary Encoding") to JavaScript values. The schema is that with which the
// message was written.

const text = new TextDecoder();
const FULL_NAME_MAX = 512, DECIMAL_BYTES_MAX = 32, DECIMAL_DIGITS_MAX = 80;
export const DEPTH_MAX = 64;  // of values within values
export const STEPS_MAX = 1000000, NAME_STEP = 32;  // a step is a value, or so many characters of a name

class Reader {
    constructor(bytes) {
        this.bytes = bytes;
        this.view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
        this.at = 0;
        this.depth = 0;
        this.steps = Math.min(100000 + 8 * bytes.length, STEPS_MAX);  // values without bytes, such as null, could be repeated for ever
    }

    // Zigzag; beyond 2^53 as a BigInt, so that no digit is lost.
    long() {
        let value = 0n, shift = 0n, byte;
        do {
            byte = this.view.getUint8(this.at++);
            value |= BigInt(byte & 127) << shift;
            shift += 7n;
        } while (byte & 128 && shift < 70n);
        const signed = BigInt.asIntN(64, (value >> 1n) ^ -(value & 1n));
        return Number.isSafeInteger(Number(signed)) ? Number(signed) : signed;
    }

    take(size) {
        if (!(size >= 0 && this.at + size <= this.bytes.length)) throw new RangeError("the message is shorter than its schema says");
        this.at += size;
        return this.bytes.subarray(this.at - size, this.at);
    }

    name(name) {
        this.steps -= name.length / NAME_STEP;
        return name;
    }

    number(method, size) {
        this.take(size);
        return this.view[method](this.at - size, true);
    }
}

function blocks(reader, item) {
    for (let count = reader.long(); count !== 0; count = reader.long()) {
        if (count < 0) {
            reader.long();  // size of the block in bytes
            count = -count;
        }
        for (let i = 0; i < count; i++) item();
    }
}

const primitives = {
    null: () => null,
    boolean: (reader) => reader.take(1)[0] === 1,
    int: (reader) => reader.long(),
    long: (reader) => reader.long(),
    float: (reader) => shortFloat(reader.number("getFloat32", 4)),
    double: (reader) => reader.number("getFloat64", 8),
    bytes: (reader) => hex(reader.take(reader.long())),
    string: (reader) => text.decode(reader.take(reader.long())),
};

export function hex(bytes) {
    return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
}

// The shortest decimal that stands for the same 32 bits.
export function shortFloat(value) {
    return [6, 7, 8, 9].map((digits) => Number(value.toPrecision(digits))).find((short) => Math.fround(short) === value) ?? value;
}

// `digits` is the unscaled value in two's complement, in hexadecimal. It is returned as it is if it is no decimal of a usual size.
function decimalText(digits, { logicalType, scale = 0 }) {
    const fits = digits && digits.length <= 2 * DECIMAL_BYTES_MAX && Number.isInteger(scale) && scale >= 0 && scale <= DECIMAL_DIGITS_MAX;
    if (logicalType !== "decimal" || !fits) return digits;
    const value = BigInt.asIntN(4 * digits.length, BigInt(`0x${digits}`)), plain = String(value < 0 ? -value : value).padStart(scale + 1, "0");
    return (value < 0 ? "-" : "") + (scale ? `${plain.slice(0, -scale)}.${plain.slice(-scale)}` : plain);
}

// A full name is built for each use of a type, so a long namespace would multiply the work.
export function nameChecked(name) {
    if (name.length > FULL_NAME_MAX) throw new RangeError(`the schema has a name of more than ${FULL_NAME_MAX} characters`);
    return name;
}

function fullName(schema, space) {
    return schema.name.includes(".") || !(schema.namespace ?? space) ? schema.name : `${schema.namespace ?? space}.${schema.name}`;
}

const complex = {
    record(reader, schema, names, space) {
        const out = {};
        for (const field of schema.fields) Object.defineProperty(out, reader.name(field.name), { value: read(reader, field.type, names, space), enumerable: true });
        return out;
    },
    enum: (reader, schema) => reader.name(schema.symbols[reader.long()] ?? "(no such symbol)"),
    fixed: (reader, schema) => decimalText(hex(reader.take(schema.size)), schema),
    array(reader, schema, names, space) {
        const out = [];
        blocks(reader, () => out.push(read(reader, schema.items, names, space)));
        return out;
    },
    map(reader, schema, names, space) {
        const out = {};
        blocks(reader, () => {
            const key = primitives.string(reader);
            Object.defineProperty(out, key, { value: read(reader, schema.values, names, space), enumerable: true });
        });
        return out;
    },
};

function read(reader, schema, names, space) {
    if (reader.steps-- <= 0) throw new RangeError("it has too many values for its size");
    if (Array.isArray(schema)) return read(reader, schema[reader.long()], names, space);
    if (typeof schema === "string") {
        if (Object.hasOwn(primitives, schema)) return primitives[schema](reader);
        const known = names.get(`${space}.${schema}`) ?? names.get(schema);
        if (!known) throw new TypeError(`the schema does not define ${schema}`);
        return read(reader, known.schema, names, known.space);
    }
    if (!schema || typeof schema !== "object") throw new TypeError("the schema is not valid");
    if (schema.type === "bytes") return decimalText(primitives.bytes(reader), schema);
    if (typeof schema.type === "object" || Object.hasOwn(primitives, schema.type)) return read(reader, schema.type, names, space);
    if (!Object.hasOwn(complex, schema.type)) return read(reader, schema.type, names, space);
    if (++reader.depth > DEPTH_MAX) throw new RangeError(`it is nested more than ${DEPTH_MAX} levels deep`);
    const value = complex[schema.type](reader, schema, names, spaceWithin(schema, space));
    reader.depth--;
    return value;
}

function spaceWithin(schema, space) {
    const name = schema.name ? fullName(schema, space) : "";
    return name.includes(".") ? name.slice(0, name.lastIndexOf(".")) : space;
}

// A type may be defined in a branch of a union that the message does not take, and be used later.
function namesCollect(schema, names, space) {
    if (!schema || typeof schema !== "object") return names;
    if (schema.name) names.set(nameChecked(fullName(schema, space)), { schema, space });
    const inner = Array.isArray(schema) ? schema : [schema.type, schema.items, schema.values, ...(schema.fields ?? []).map((field) => field.type)];
    for (const type of inner) namesCollect(type, names, spaceWithin(schema, space));
    return names;
}

export function decodeAvro(bytes, schema) {
    return read(new Reader(bytes), schema, namesCollect(schema, new Map(), ""), "");
}
