// Numbers, sizes and times as people read them.

const whole = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });
const compact = new Intl.NumberFormat("en", { notation: "compact", maximumFractionDigits: 1 });
const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];

export function count(value) {
    return Number.isFinite(value) ? whole.format(value) : "–";
}

// For scales: 1.5K, 20M.
export function short(value) {
    return compact.format(value);
}

// A rate: one decimal below 10, so that slow topics do not look idle.
export function rate(value) {
    if (!Number.isFinite(value)) return "–";
    if (value === 0) return "0";
    if (value < 0.05) return "<0.1";
    return value < 10 ? value.toFixed(1) : whole.format(value);
}

export function bytes(value) {
    if (!Number.isFinite(value)) return "–";
    let unit = 0;
    while (value >= 1024 && unit < units.length - 1) {
        value /= 1024;
        unit++;
    }
    return `${unit && value < 100 ? value.toFixed(1) : whole.format(value)} ${units[unit]}`;
}

export function duration(ms) {
    const seconds = Math.max(0, Math.round(ms / 1000));
    if (seconds < 120) return `${seconds} s`;
    if (seconds < 7200) return `${Math.round(seconds / 60)} min`;
    if (seconds < 172800) return `${Math.round(seconds / 3600)} h`;
    return `${whole.format(Math.round(seconds / 86400))} days`;
}

// A setting is never rounded: 2 days 12 h.
export function exactDuration(ms) {
    const parts = [];
    for (const [size, one, many = one] of [[86400000, "day", "days"], [3600000, "h"], [60000, "min"], [1000, "s"], [1, "ms"]]) {
        if (ms >= size) parts.push(plural(Math.floor(ms / size), one, many));
        ms %= size;
    }
    return parts.join(" ") || "0 s";
}

// The same for a size: 1,500 MiB.
export function exactBytes(value) {
    const unit = units.findLastIndex((_, i) => i === 0 || (value > 0 && value % 1024 ** i === 0));
    return `${count(value / 1024 ** unit)} ${units[unit]}`;
}

export const timeToLive = (seconds) => (seconds > 0 ? exactDuration(seconds * 1000) : "none: messages do not expire");

// A negative limit is none.
export function retention(ms, size) {
    if (ms === 0 || size === 0) return "none: messages are deleted once all subscriptions have acknowledged them";
    if (ms < 0 && size < 0) return "for ever";
    return [ms > 0 ? exactDuration(ms) : "any age", size > 0 ? `up to ${exactBytes(size)}` : "any size"].join(", ");
}

export function retentionPolicy({ retentionTimeInMinutes: minutes, retentionSizeInMB: megabytes }) {
    return retention(minutes * 60000, megabytes * 1048576);
}

export function ago(ms) {
    return ms > 0 ? `${duration(Date.now() - ms)} ago` : "never";
}

export function time(ms) {
    const date = new Date(ms);
    if (!(ms > 0) || Number.isNaN(date.getTime())) return "–";
    const local = new Date(date.getTime() - date.getTimezoneOffset() * 60000);
    return local.toISOString().replace("T", " ").slice(0, 19);
}

export function plural(value, one, many = `${one}s`) {
    return `${count(value)} ${value === 1 ? one : many}`;
}

// An entry is a message, a batch, or a chunk of a message.
export const entries = (value) => plural(value, "entry", "entries");

// A name in JSON as words: "retryWaiting" becomes "retry waiting".
export function words(name) {
    return name.replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`);
}
