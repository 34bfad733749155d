// The topics that hold dead letters, and the letters in one of them, which can be sent back.
import { letterQueuesDraw, letterQueuesLoad } from "./amqp_letters.js";
import { ApiError, ask, get, getIfExists, path, resultOrError } from "./api.js";
import { sparkline } from "./chart.js";
import { openDialog } from "./dialog.js";
import { h, render } from "./dom.js";
import * as format from "./format.js";
import { live } from "./live.js";
import { summariesLoad } from "./summaries.js";
import { table } from "./table.js";
import { addressOf, partitionOf, pathOf, split, subscriptionPath } from "./topic_names.js";
import { topicLink } from "./topics.js";
import { addressField, gapsDraw, pageLink, tag, waitingDraw } from "./widgets.js";

const INTERVAL_MS = 5000, TOPICS_MAX = 200;

// ALL DEAD-LETTER TOPICS

// Without a subscription that keeps them, the letters are only stored messages.
function lettersLink(topic, holder) {
    return holder ? h("a", { href: pageLink("letters", { name: topic, holder }) }, "Show letters") : h("a", { href: addressOf(topic, "messages") }, "Show messages");
}

const topicColumns = [
    { title: "Topic", name: "name", cell: topicLink },
    { title: "Namespace", minor: true, name: "weak", cell: (row) => split(row.topic).space },
    { title: "Waiting", isNumber: true, cell: (row) => (row.holder ? format.entries(row.msgBacklog) : h("span", { class: "weak" }, "no subscription")) },
    { title: "", minor: true, cell: (row) => sparkline(row.msgBacklogHistory, "Waiting letters", 3) },
    { title: "", isNumber: true, cell: (row) => lettersLink(row.topic, row.holder) },
];

export function deadLettersPage(root, address) {
    const query = { namespace: address.get("namespace") ?? "" };
    const draw = (result, error) => render(root, h("h1", null, "Dead letters"),
        h("div", { class: "filters" }, addressField("dead-letters", query, "namespace", "All namespaces")), gapsDraw(result),
        result ? table(topicColumns, result.topics, (row) => row.topic, {}, "No dead-letter topic was found.") : waitingDraw(error),
        h("p", { class: "hint" }, `Loaded topics in which brokers keep dead letters, or with “-DLQ” in their name; at most ${TOPICS_MAX}. Each subscription also links to its dead letters, wherever they are.`),
        result ? letterQueuesDraw(result.queues) : null);
    async function load() {
        const [topics, queues] = await Promise.all([summariesLoad({ ...query, deadLetters: true, sort: "msgBacklog", limit: TOPICS_MAX, history: true }),
                                                    letterQueuesLoad(query.namespace).catch((error) => ({ fault: error.message }))]);
        return { ...topics, queues };
    }
    draw(null);
    return live(load, draw, INTERVAL_MS).stop;
}

// THE LETTERS IN ONE TOPIC. They are the backlog of its subscription, the holder.

const originQuery = (origin, subscription) => path`?origin=${origin}&originSubscription=${subscription}`;

async function allLettersLoad(topic, holder) {
    return { ...await get(`${subscriptionPath(topic, holder)}/deadLetters`), topic, holder };
}

// Returns null if there is no such topic.
async function subscriptionsLoad(topic) {
    const at = pathOf(topic), metadata = await getIfExists(`${at}/partitions`);
    const stats = metadata && await getIfExists(`${at}/${metadata.partitions ? "partitioned-stats?perPartition=false" : "stats"}`);
    return stats && (stats.subscriptions ?? {});
}

// The topic is created with the first letter. A client's own policy creates it without the holder, and may leave the origin out
// of its letters: `others` says where such letters are.
async function subscriptionLettersLoad(name, subscription) {
    const { topic: full, subscription: holder } = await get(`${subscriptionPath(name, subscription)}/deadLetterTopic`);
    const topic = split(full), all = await subscriptionsLoad(topic), none = { letters: [], complete: true, topic };
    if (!all) return none;
    if (!all[holder]) return { ...none, others: { holder: Object.keys(all).sort().find((key) => all[key].isDurable) } };
    const list = await get(`${subscriptionPath(topic, holder)}/deadLetters${originQuery(name.full, subscription)}`);
    return { ...list, topic, holder, others: list.complete && all[holder].msgBacklog > list.letters.length ? { holder } : null };
}

// The subscriptions that these letters came from, as [topic, subscription].
function originsOf(letters) {
    const pairs = letters.filter((one) => one.origin && one.originSubscription).map((one) => [partitionOf(one.origin)?.base ?? one.origin, one.originSubscription]);
    return [...new Map(pairs.map((pair) => [JSON.stringify(pair), pair])).values()];
}

// `before` keeps letters that fail again out of the later calls.
async function sendBack(routes, mayLeaveSome) {
    let sent = 0;
    const outcome = () => `${format.plural(sent, "dead letter was", "dead letters were")} sent back.`;
    for (const route of routes) {
        let answer = null;
        do {
            answer = await resultOrError(ask("POST", answer ? `${route}&before=${answer.before}` : route));
            if (answer instanceof Error) return sent ? new ApiError(answer.status, `${outcome()} Then: ${answer.message}`) : Promise.reject(answer);
            sent += answer.sent;
        } while (!answer.complete && answer.sent);
        mayLeaveSome ||= !answer.complete;
    }
    return mayLeaveSome ? `${outcome()} More may be waiting.` : outcome();
}

// `only`: one letter, instead of all with the origins of the listed letters.
function sendBackDialog({ topic, holder, letters, complete }, only, finished) {
    const origins = originsOf(only ? [only] : letters), them = only ? "it" : "them";
    const routes = origins.map((pair) => `${subscriptionPath(topic, holder)}/sendBack${originQuery(...pair)}${only ? path`&id=${only.id}` : ""}`);
    openDialog(() => ({
        title: only ? "Send the dead letter back" : "Send all dead letters back", action: "Send back",
        body: [h("p", null, `Only the subscription that has given ${them} up gets ${them} again, behind the messages that are waiting. Retries are counted anew.`),
               h("ul", null, origins.map(([origin, subscription]) => h("li", null, h("b", null, subscription), ` of ${origin}`)))],
        run: () => sendBack(routes, !only && (!complete || letters.some((one) => !one.origin))),
    }), finished);
}

function letterDraw(letter) {
    const facts = [["Id", letter.id], ["Size", format.bytes(letter.size)], ...Object.entries(letter.properties)];
    return h("details", { class: "letter" }, h("summary", { class: "code" }, letter.preview || "(no preview)", letter.messages > 1 ? tag(`batch of ${letter.messages}`) : null),
        h("dl", { class: "facts" }, facts.map(([title, value]) => [h("dt", null, title), h("dd", null, value)])));
}

const letterColumns = [
    { title: "Message", name: "name", cell: letterDraw },
    { title: "Key", minor: true, cell: (one) => h("span", { class: "cut", title: one.key }, one.key ?? "–") },
    { title: "Reason", cell: (one) => (one.reason ? tag(format.words(one.reason), "warn") : "–") },
    { title: "Attempts", isNumber: true, minor: true, cell: (one) => one.attempts ?? "–" },
    { title: "Time", isNumber: true, minor: true, cell: (one) => format.time(Date.parse(one.time)) },
];

const originColumn = { title: "From", minor: true, name: "name", cell: (one) => (one.origin ? [split(one.origin)?.local ?? one.origin, h("span", { class: "space" }, one.originSubscription)] : "–") };

function emptyText({ complete, others }) {
    if (!complete) return "The search has ended before it found a letter.";
    return others ? "No letter that can be sent back to this subscription is waiting." : "No dead letter is waiting.";
}

function lettersDraw(result, hasOrigins, refresh) {
    const { letters, complete, topic, others } = result;
    const button = { title: "", isNumber: true, cell: (one) => (originsOf([one]).length ? h("button", { class: "quiet", onclick: () => sendBackDialog(result, one, refresh) }, "Send back…") : null) };
    return [
        h("p", { class: "hint" }, letters.length ? [`${complete ? "" : "The oldest "}${format.plural(letters.length, "letter")} in `, h("a", { href: addressOf(topic.full, "messages") }, topic.local)] : null),
        h("div", null, others ? h("p", { class: "why mild" }, `${topic.local} may have letters of a client's own policy, or of other subscriptions. `, lettersLink(topic.full, others.holder)) : null),
        h("div", { class: "letters" }, table([...letterColumns, ...(hasOrigins ? [originColumn] : []), button], letters, (one) => one.id, {}, emptyText(result))),
        letters.some((one) => !one.origin) ? h("p", { class: "hint" }, "A letter that does not name its topic and subscription cannot be sent back.") : null,
    ];
}

// The address names a dead-letter topic and its `holder`, or an original topic and its `subscription`.
export function lettersPage(root, address) {
    const name = split(address.get("name") ?? ""), subscription = address.get("subscription"), holder = address.get("holder");
    if (!name || !(subscription || holder)) return render(root, h("div", { class: "empty" }, "The address must name a topic and a subscription."));
    const draw = (result, error) => render(root,
        h("div", { class: "head" }, h("div", null, h("p", { class: "path" }, h("a", { href: addressOf(name.full) }, `${name.space}/${name.local}`)), h("h1", null, holder ? "Dead letters" : `Dead letters of ${subscription}`)),
            result && originsOf(result.letters).length ? h("span", { class: "actions" }, h("button", { class: "main", onclick: () => sendBackDialog(result, null, updates.now) }, "Send all back…")) : null),
        result ? lettersDraw(result, Boolean(holder), updates.now) : waitingDraw(error));
    const updates = live(() => (holder ? allLettersLoad(name, holder) : subscriptionLettersLoad(name, subscription)), draw, INTERVAL_MS);
    draw(null);
    return updates.stop;
}
