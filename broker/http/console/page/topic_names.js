// Full names of topics: persistent://tenant/namespace/local. The local name may contain any character but a slash. Names of
// Pulsar's first version have a cluster in front of the namespace.

export function split(full) {
    const match = /^(persistent|non-persistent):\/\/([^/]+)\/([^/]+\/)?([^/]+)\/([^/]+)$/s.exec(full);
    if (!match) return null;
    const [, domain, tenant, cluster = "", namespace, local] = match;
    return { full, domain, tenant, namespace: cluster + namespace, local, space: `${tenant}/${cluster}${namespace}`, isOld: Boolean(cluster) };
}

// Path of a topic below /admin/v2.
export function pathOf({ domain, tenant, namespace, local, isOld }) {
    const parts = [tenant, ...namespace.split("/"), local].map(encodeURIComponent).join("/");
    return `${isOld ? "../" : ""}${domain}/${parts}`;
}

// The broker decodes names of subscriptions twice, because pulsar-admin encodes them twice.
export function subscriptionPath(name, subscription) {
    return `${pathOf(name)}/subscription/${encodeURIComponent(encodeURIComponent(subscription))}`;
}

// The address of a topic within the console.
export function addressOf(full, tab) {
    return `#/topic?name=${encodeURIComponent(full)}${tab ? `&tab=${tab}` : ""}`;
}

// The address of the trace of a message.
export function traceAddressOf(full, id) {
    return `${addressOf(full, "trace")}&id=${encodeURIComponent(id)}`;
}

// The address of the messages from an offset on. `full` has no suffix of a partition.
export function offsetAddressOf(full, partition, offset) {
    return `${addressOf(full, "messages")}&partition=${partition}&offset=${offset}&order=oldest`;
}

// Kafka's topic "orders-partition-0" is the topic "orders-partition=0" (broker/names/kafka.h).
const signed = (name, sign) => name.replace(/([^/]-partition)[-=](0|[1-9]\d*)$/, (all, front, number) => (Number(number) < 2 ** 31 ? front + sign + number : all));
export const fromKafkaName = (name) => signed(name, "=");
export const toKafkaName = (name) => signed(name, "-");

const PARTITION = /-partition-(\d+)$/;

export function partitionOf(full) {
    const match = PARTITION.exec(full);
    return match ? { base: full.slice(0, match.index), number: Number(match[1]) } : null;
}

// The name that brokers and clients give a dead-letter topic by default.
export const isNameOfLetters = (full) => /-DLQ(-partition-\d+)?$/.test(full);
