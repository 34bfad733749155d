// The cluster as a map: listeners, brokers, bookies, metadata servers and other regions, each with its state.
import { bookieStates, FULL, usageOf } from "./cluster.js";
import { h } from "./dom.js";
import * as format from "./format.js";

const NODES_MAX = 7, COLORS = ["bad", "warn", "good", ""];
// By the name in a broker's registration: title and page.
const LISTENERS = new Map([["pulsar", ["Pulsar", "topics"]], ["kafka", ["Kafka", "kafka"]], ["mqtt", ["MQTT", "mqtt"]], ["amqp", ["AMQP", "amqp"]],
                           ["rocketmq", ["RocketMQ", "topics"]], ["nng", ["nng", "topics"]], ["websocket", ["WebSocket", "topics"]], ["http", ["HTTP", "topics"]]]);

function urlsOf(broker, name, settings) {
    if (name === "pulsar") return [broker.pulsarServiceUrl, broker.pulsarServiceUrlTls];
    if (name === "http" || (name === "websocket" && settings.webSocketServiceEnabled === "true")) return [broker.webServiceUrl, broker.webServiceUrlTls];
    return [broker.protocols?.[name], broker.protocols?.[`${name}+tls`]];
}

function listenerNodes({ brokers, settings }) {
    return [...LISTENERS].flatMap(([key, [name, page]]) => {
        const urls = brokers.map((broker) => urlsOf(broker, key, settings).filter(Boolean)).filter((own) => own.length);
        const ports = new Set(urls.flat().flatMap((url) => url.match(/:\d+(?=$|[/,])/g) ?? []));
        const detail = urls.length === brokers.length && ports.size && ports.size <= 2 ? [...ports].join(" ") : format.plural(urls.length, "broker");
        return urls.length ? [{ name, page, detail, color: "good", hint: urls.flat().join("\n") }] : [];
    });
}

function brokerNodes({ brokers, absent, history }) {
    const gone = absent.map(({ id, stoppedMs }) => ({ name: id, color: stoppedMs ? "warn" : "bad", detail: stoppedMs ? "stopped" : "missing" }));
    return gone.concat(brokers.map(({ id, isLeader, isSilent }) => {
        if (isSilent) return { name: id, color: "bad", detail: "no answer" };
        const own = history?.answers.find((answer) => answer.broker === id);
        const detail = own ? `${format.rate(own.msgRateIn.at(-1))} in · ${format.rate(own.msgRateOut.at(-1))} out` : "rates are not known";
        return { name: id, color: "good", detail: isLeader && brokers.length > 1 ? `${detail} · leader` : detail, hint: `${id}: messages a second` };
    }));
}

function bookieNodes({ storage }) {
    return (storage?.bookies ?? []).map((bookie) => {
        const [state, color] = bookieStates[bookie.state], used = usageOf(bookie), isWorrying = used > FULL || bookie.fault;
        return { name: bookie.bookieId, color: color === "good" && isWorrying ? "warn" : color, detail: bookie.totalBytes ? `${state} · disk ${Math.round(100 * used)} %` : bookie.fault ?? state };
    });
}

function serverNodes({ servers }) {
    return servers.map((one) => ({ name: one.server, color: one.isServing ? "good" : "bad", detail: one.mode ?? (one.isRunning ? "has no majority" : "no answer") }));
}

// The brokers know how far another region is behind, but not whether it is healthy.
function regionNodes({ clusters = [], settings, busiest }) {
    return clusters.filter((one) => one.name !== settings.clusterName).map((one) => {
        const backlogs = busiest.answers.map((answer) => answer.replicationBacklogs?.[one.name]).filter(Number.isFinite);
        const behind = backlogs.reduce((sum, value) => sum + value, 0);
        if (!backlogs.length) return { name: one.name, color: "", detail: "nothing is replicated" };
        return { name: one.name, color: behind ? "" : "good", detail: behind ? `${format.plural(behind, "entry", "entries")} behind` : "has all messages" };
    });
}

// Nodes with a fault come first, so that a large tier never hides one.
function tierDraw(key, title, nodes) {
    const shown = [...nodes].sort((a, b) => COLORS.indexOf(a.color) - COLORS.indexOf(b.color)).slice(0, NODES_MAX);
    return h("section", { class: `tier ${key}`, "aria-label": title }, h("h3", null, title, h("span", { class: "badge" }, nodes.length)),
        h("div", { class: "nodes" }, shown.map((node) =>
            h("a", { class: `node ${node.color}`, href: `#/${node.page ?? "cluster"}`, title: node.hint ?? node.name }, h("b", null, node.name), h("span", null, node.detail))),
        nodes.length > NODES_MAX ? h("a", { href: "#/cluster" }, `${nodes.length - NODES_MAX} more`) : null));
}

export function mapDraw(state) {
    const regions = regionNodes(state);
    return h("div", { class: "map" },
        tierDraw("listeners", "Listeners", listenerNodes(state)), tierDraw("brokers", "Brokers", brokerNodes(state)),
        h("div", { class: "behind" }, tierDraw("bookies", "Bookies", bookieNodes(state)), tierDraw("metadata", "Metadata servers", serverNodes(state)),
            regions.length ? tierDraw("regions", "Other regions", regions) : null));
}
