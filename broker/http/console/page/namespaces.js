// Namespaces and their policies.
import { get, getIfAllowed, path } from "./api.js";
import { h, render } from "./dom.js";
import * as format from "./format.js";
import { historyDraw, historyLoad } from "./history.js";
import { live } from "./live.js";
import * as notice from "./notice.js";
import { permissionsDraw } from "./permissions.js";
import { editors, policyChooser, policyDialog } from "./policies.js";
import { table } from "./table.js";
import { pageLink, waitingDraw } from "./widgets.js";

const INTERVAL_MS = 15000, SHOWN_MAX = 500;

// {namespaces, complete} of a role that may not list the tenants, or null. It is costly, so it is kept until the next sign-in.
let own = null;

export function ownNamespacesForget() {
    own = null;
}

export async function ownNamespacesLoad() {
    return (own ??= await getIfAllowed("own-namespaces"));
}

// The namespace on which the pages of such a role open, if it has one.
export function homeNamespace() {
    return own?.namespaces.find((name) => name === "public/default") ?? own?.namespaces[0];
}

export async function namespacesAll() {
    const tenants = await getIfAllowed("tenants");
    if (!tenants) return (await ownNamespacesLoad())?.namespaces ?? [];
    return (await Promise.all(tenants.map((tenant) => getIfAllowed(path`namespaces/${tenant}`, [])))).flat();
}

// POLICIES as sentences. `read` gets the value of the member and returns a text, or null if the default of the brokers holds.

const isGiven = (value) => value !== null && value !== undefined;

function rateText(messages, bytes, period = 1) {
    const limits = [messages > 0 && format.plural(messages, "message"), bytes > 0 && format.exactBytes(bytes)].filter(Boolean);
    return limits.length ? `${limits.join(" and ")} every ${period} s` : "no limit";
}

const ofCluster = (map) => Object.values(map ?? {})[0];
const dispatch = (map) => {
    const rate = ofCluster(map);
    return rate ? rateText(rate.dispatchThrottlingRateInMsg, rate.dispatchThrottlingRateInByte, rate.ratePeriodInSecond) : null;
};
const limit = (value) => (!isGiven(value) ? null : value > 0 ? format.count(value) : "no limit");
const threshold = (text) => (value) => (!isGiven(value) ? null : value > 0 ? text(value) : "never");
const onOff = (value) => (!isGiven(value) ? null : value ? "on" : "off");

function quota(map) {
    const texts = Object.entries(map ?? {}).map(([kind, one]) => `${kind === "message_age" ? `${format.exactDuration(one.limitTime * 1000)} old` : format.exactBytes(one.limitSize ?? one.limit)}: ${one.policy}`);
    return texts.join("; ") || null;
}

const policies = [
    ["Replicates to", "replication_clusters", (value) => value?.join(", ") || null],
    ["Retention", "retention_policies", (value) => (value ? format.retentionPolicy(value) : null)],
    ["Time to live", "message_ttl_in_seconds", (value) => (isGiven(value) ? format.timeToLive(value) : null)],
    ["Backlog quota", "backlog_quota_map", quota],
    ["Copies", "persistence", (value) => (value ? `${value.bookkeeperWriteQuorum} on ${value.bookkeeperEnsemble} bookies, ${value.bookkeeperAckQuorum} acknowledged` : null)],
    ["Publish rate", "publishMaxMessageRate", (map) => {
        const rate = ofCluster(map);
        return rate ? rateText(rate.publishThrottlingRateInMsg, rate.publishThrottlingRateInByte) : null;
    }],
    ["Dispatch rate of a topic", "topicDispatchRate", dispatch],
    ["Dispatch rate of a subscription", "subscriptionDispatchRate", dispatch],
    ["Replication rate", "replicatorDispatchRate", dispatch],
    ["Deduplication", "deduplicationEnabled", onOff],
    ["Encryption required", "encryption_required", (value) => (value ? "yes" : null)],
    ["Compaction from", "compaction_threshold", threshold(format.exactBytes)],
    ["Offload from", "offload_threshold", (value) => (isGiven(value) && value >= 0 ? format.exactBytes(value) : null)],
    ["Schema compatibility", "schema_compatibility_strategy", (value) => (!value || value === "UNDEFINED" ? null : value)],
    ["Schemas are enforced", "schema_validation_enforced", (value) => (value ? "yes" : null)],
    ["Topics", "max_topics_per_namespace", limit],
    ["Producers of a topic", "max_producers_per_topic", limit],
    ["Consumers of a topic", "max_consumers_per_topic", limit],
    ["Consumers of a subscription", "max_consumers_per_subscription", limit],
    ["Unacknowledged messages of a consumer", "max_unacked_messages_per_consumer", limit],
    ["Unacknowledged messages of a subscription", "max_unacked_messages_per_subscription", limit],
    ["Subscriptions expire after", "subscription_expiration_time_minutes", threshold((minutes) => format.exactDuration(minutes * 60000))],
    ["Subscription types", "subscription_types_enabled", (value) => value?.join(", ") || null],
    ["Resource group", "resource_group_name", (value) => value || null],
];
// Members that say nothing to people, or that the page shows elsewhere.
const HIDDEN = new Set(["auth_policies", "bundles", "deleted", "migrated", "properties", "clusterSubscribeRate", "subscription_auth_mode", "is_allow_auto_update_schema", "offload_threshold_in_seconds"]);

function isSet(value) {
    return isGiven(value) && value !== false && (typeof value !== "object" || Object.keys(value).length > 0);
}

function policiesDraw(record, change) {
    const known = new Set(policies.map(([, key]) => key));
    const rows = policies.map(([title, key, read]) => [title, read(record[key]), editors.find((editor) => editor.key === key)]).filter(([, text]) => text !== null);
    const others = Object.entries(record).filter(([key, value]) => !known.has(key) && !HIDDEN.has(key) && isSet(value)).map(([key, value]) => [key, JSON.stringify(value)]);
    return [h("dl", { class: "facts" }, [...rows, ...others].map(([title, text, editor]) => [h("dt", null, title), h("dd", null, text, editor ? h("button", { class: "quiet", "aria-label": `Change ${title}`, onclick: () => change(editor) }, "Change…") : null)])),
            h("p", null, policyChooser("namespace", change)),
            h("p", { class: "hint" }, "For policies that are not listed the defaults in broker.conf hold. ", h("code", null, "geminga admin namespaces"), " changes all of them.")];
}

// ONE NAMESPACE

export function namespacePage(root, query) {
    const name = query.get("name") ?? "", [tenant, ...rest] = name.split("/");
    const base = path`namespaces/${tenant}/${rest.join("/")}`, refresh = () => updates.now();
    const change = (editor) => notice.attempt(() => policyDialog(editor, base, "namespace", name, refresh));
    let record = null, history = null, fault = null;
    const draw = () => render(root,
        h("div", { class: "head" }, h("div", null, h("p", { class: "path" }, h("a", { href: "#/namespaces" }, "Namespaces")), h("h1", null, name)),
            h("span", { class: "actions" }, h("a", { href: `#/topics?namespace=${encodeURIComponent(name)}` }, "Its topics"))),
        record ? [historyDraw(history), h("h2", null, "Policies"), h("div", { class: "card" }, policiesDraw(record, change)), h("h2", null, "Permissions"), permissionsDraw(name, record.auth_policies?.namespace_auth, refresh), h("p", null, h("a", { href: pageLink("rules", { namespace: name }) }, "Rules of Kafka, RabbitMQ and Mosquitto")), h("h2", null, "Bundles"), h("p", null, format.count(record.bundles?.numBundles))] : waitingDraw(fault));
    draw();
    const updates = live(() => Promise.all([get(base), historyLoad(`${base}/rateHistory`)]), (result, error) => {
        [record, history] = result ?? [];
        fault = error;
        draw();
    }, INTERVAL_MS);
    return updates.stop;
}

// ALL NAMESPACES

const columns = [
    { title: "Namespace", name: "name", cell: (name) => h("a", { href: `#/namespace?name=${encodeURIComponent(name)}` }, name) },
    ...Object.entries({ topics: "Topics", rules: "Rules", "dead-letters": "Dead letters", kafka: "Kafka groups", mqtt: "MQTT sessions", amqp: "AMQP queues" }).map(([page, title], i) =>
        ({ title: "", minor: i > 1, cell: (namespace) => h("a", { href: pageLink(page, { namespace }) }, title) })),
];

export function namespacesPage(root) {
    let names = null, fault = null, search = "";
    function draw() {
        const found = names?.filter((name) => name.toLowerCase().includes(search.toLowerCase()));
        render(root, h("h1", null, "Namespaces"),
            h("div", { class: "filters" }, h("input", { type: "search", value: search, placeholder: "Search namespaces", "aria-label": "Search namespaces", oninput: (event) => {
                search = event.target.value;
                draw();
            } })),
            found ? table(columns, found.slice(0, SHOWN_MAX), (name) => name, {}, names.length ? "No namespace has this name." : "Your role may not list the namespaces. Open one by its name on the page Topics.") : waitingDraw(fault),
            found ? h("p", { class: "hint" }, found.length > SHOWN_MAX ? `The first ${SHOWN_MAX} of ${format.plural(found.length, "namespace")}.` : format.plural(found.length, "namespace"),
                own?.complete === false ? ". The cluster has too many to check them all for your role." : null) : null);
    }
    draw();
    return live(namespacesAll, (result, error) => {
        names = result;
        fault = error;
        draw();
    }, INTERVAL_MS).stop;
}
