// Routes on which each broker answers with its own share.
import { ApiError, ask, path } from "./api.js";

// The first answer names the other brokers. Returns the answers, and the ids of the brokers that gave none.
export async function askEachBroker(route, query = {}, body = undefined) {
    const pairs = (more) => Object.entries({ ...query, ...more }).map(([name, value]) => path`${name}=${value}`).join("&");
    const askOne = (more) => ask(body ? "POST" : "GET", `${route}?${pairs(more)}`, body);
    const first = await askOne(), ids = first.brokers.filter((id) => id !== first.broker);
    const others = await Promise.all(ids.map((broker) => askOne({ broker }).catch(() => null)));
    return { answers: [first, ...others.filter(Boolean)], missing: ids.filter((id, i) => !others[i]) };
}

// "tenant/namespace" as two segments of a path.
export function namespacePath(namespace) {
    const [tenant, ...rest] = namespace.split("/");
    if (!tenant || !rest[0]) throw new ApiError(400, `“${namespace}” is not the name of a namespace. Write it as tenant/namespace.`);
    return path`${tenant}/${rest.join("/")}`;
}

// A route that the listener of this protocol answers for a namespace.
export function listenerRoute(protocol, namespace, last, query = {}) {
    return `../v3/${protocol}/${namespacePath(namespace)}/${last}?${Object.entries(query).map(([name, value]) => path`${name}=${value}`).join("&")}`;
}

// Adds series that end now and may differ in length.
export function seriesSum(all) {
    const length = Math.max(0, ...all.map((values) => values.length));
    return Array.from({ length }, (_, i) => all.reduce((sum, values) => sum + (values[i - length + values.length] ?? 0), 0));
}
