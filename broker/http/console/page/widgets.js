// Small elements that several pages use.
import { h } from "./dom.js";

export const tag = (text, color = "") => h("span", { class: `tag ${color}` }, text);
export const pageLink = (page, query) => `#/${page}?${new URLSearchParams(query)}`;
// Takes the place of a result that has not come. An empty list would state a fact.
export const waitingDraw = (error) => h("div", { class: "empty" }, error ? h("span", { class: "fault" }, error.message) : "Asking the brokers…");

// Counting the messages of a subscription's entries would need reads at each refresh.
export const BACKLOG_UNIT = "The backlog of a subscription or queue counts entries: a batch of messages is one entry. That of a group counts messages.";

// The main figures of a page. rows: [title, value], or null.
export function tilesDraw(rows) {
    return h("dl", { class: "tiles" }, rows.filter(Boolean).map(([title, value]) => h("div", null, h("dt", null, title), h("dd", null, value))));
}

// `what` is missing from the page, because these brokers gave no answer.
export function missingDraw(ids, what) {
    return h("div", null, ids?.length ? h("p", { class: "notice waiting" }, `No answer from ${ids.join(", ")}: ${what} may be missing.`) : null);
}

// What a result of summariesLoad may lack.
export function gapsDraw(summaries) {
    return h("div", null, missingDraw(summaries?.missing, "topics"),
        summaries?.isLoading ? h("p", { class: "notice waiting" }, "Brokers are still loading topics, so lists and sums may be incomplete.") : null);
}

// A field whose value is part of the page's address.
export function addressField(page, query, name, label) {
    return h("input", { type: "search", "data-key": name, value: query[name], placeholder: label, "aria-label": label, spellcheck: "false", onchange(event) {
        location.hash = pageLink(page, { ...query, [name]: event.target.value, after: "" });
    } });
}
