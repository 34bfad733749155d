// Requests to the admin API of the broker that served the page. With the header X-Geminga-Relay the broker passes a
// request on to the broker that owns the topic, because a page may not follow redirects to other servers.
import * as session from "./session.js";

const BASE = new URL("../", import.meta.url);
const TIMEOUT_MS = 70000;

export class ApiError extends Error {
    // status 0: the broker did not answer.
    constructor(status, reason) {
        super(reason);
        this.status = status;
    }

    // Such an error says nothing about the subject of the request.
    get isTransient() {
        return this.status === 0 || this.status === 429 || this.status >= 500;
    }
}

// Characters of names are encoded one by one, also in a topic's local name, which may contain slashes.
export function path(strings, ...names) {
    return strings.reduce((text, string, i) => text + encodeURIComponent(names[i - 1]) + string);
}

function headersFor(body) {
    const headers = { "X-Geminga-Relay": "true" };
    const current = session.current();
    if (current) headers.Authorization = current.authorization;
    if (body !== undefined) headers["Content-Type"] = "application/json";
    return headers;
}

async function send(method, where, body) {
    try {
        return await fetch(new URL(where, BASE), {
            method,
            headers: headersFor(body),
            body: body === undefined || body instanceof Blob ? body : JSON.stringify(body),
            credentials: "omit",
            cache: "no-store",
            signal: AbortSignal.timeout(TIMEOUT_MS),
        });
    } catch {
        throw new ApiError(0, `The broker at ${BASE.host} does not answer.`);
    }
}

// The connection may break before the answer is complete.
async function textOf(response) {
    try {
        return await response.text();
    } catch {
        throw new ApiError(0, `The broker at ${BASE.host} ended its answer too early.`);
    }
}

async function reasonOf(response) {
    const text = await response.text().catch(() => "");
    try {
        return JSON.parse(text).reason ?? text;
    } catch {
        return text || `The broker answered with status ${response.status}.`;
    }
}

let onSignedOut = () => {};
export function whenSignedOut(handler) {
    onSignedOut = handler;
}

// Pulsar answers 401 to unknown clients, and also to known ones that lack a permission. Every known client may list the
// clusters.
async function isKnown() {
    return (await send("GET", "admin/v2/clusters")).status !== 401;
}

export async function askRaw(method, where, body) {
    const asker = session.current();
    const response = await send(method, `admin/v2/${where}`, body);
    if (response.ok) return response;
    const reason = await reasonOf(response);
    // A late refusal of earlier credentials must not undo a new sign-in.
    if (response.status === 401 && !(await isKnown()) && session.current() === asker) onSignedOut(reason);
    throw new ApiError(response.status, reason);
}

// Returns the decoded JSON of the answer, or null if it is empty. `reviver` is that of JSON.parse.
export async function ask(method, where, body, reviver) {
    const text = await textOf(await askRaw(method, where, body));
    if (!text) return null;
    try {
        return JSON.parse(text, reviver);
    } catch {
        return text;
    }
}

export function get(where) {
    return ask("GET", where);
}

const getUnless = (statuses, where, fallback) => get(where).catch((error) => (statuses.includes(error.status) ? fallback : Promise.reject(error)));

// Returns `fallback` only if the broker says that there is no such thing.
export const getIfExists = (where, fallback = null) => getUnless([404], where, fallback);

// Also returns `fallback` if the role may not see it, so the page must not report it as absent.
export const getIfAllowed = (where, fallback = null) => getUnless([401, 403, 404, 405], where, fallback);

// For a part without which the rest of a page is still of use: the error takes the place of the result, and is drawn there.
export const resultOrError = (request) => request.catch((error) => (error instanceof ApiError ? error : Promise.reject(error)));
