// The dialog that creates a topic.
import { ApiError, ask, get } from "./api.js";
import { openDialog } from "./dialog.js";
import { h } from "./dom.js";
import { namespacesAll } from "./namespaces.js";
import { addressOf, pathOf, split, subscriptionPath } from "./topic_names.js";

const RETENTIONS = [["", "As the namespace says"], [60, "For an hour"], [1440, "For a day"], [10080, "For 7 days"], [43200, "For 30 days"], [-1, "For ever"]];

function nameOf({ namespace, local }) {
    if (!/^[^/\s]+\/[^/\s]+$/.test(namespace.trim())) throw new Error("Write the namespace as tenant/namespace.");
    if (/\/|^\.\.?$/.test(local.trim())) throw new Error("A name cannot contain a slash, or be one or two dots.");
    return split(`persistent://${namespace.trim()}/${local.trim()}`);
}

// Statistics load the topic, which puts it into the lists.
async function topicPrepare(name, { partitions, retention, subscription }) {
    if (retention) await ask("POST", `${pathOf(name)}/retention`, { retentionTimeInMinutes: Number(retention), retentionSizeInMB: -1 });
    if (subscription.trim()) await ask("PUT", subscriptionPath(name, subscription.trim()));
    await get(`${pathOf(name)}/${Number(partitions) ? "partitioned-stats" : "stats"}`);
}

export async function createDialog(namespace) {
    const form = { namespace: namespace || "public/default", local: "", partitions: "0", retention: "", subscription: "" };
    const namespaces = await namespacesAll().catch(() => []);
    async function run() {
        const name = nameOf(form), partitions = Number(form.partitions);
        await (partitions ? ask("PUT", `${pathOf(name)}/partitions`, partitions) : ask("PUT", pathOf(name)));
        return topicPrepare(name, form).then(() => `${name.local} was created.`,
            (error) => new ApiError(error.status, `${name.local} was created, but may lack its retention or subscription: ${error.message}`));
    }
    openDialog((update) => {
        const bound = (key) => ({ id: `new-${key}`, value: form[key], autocomplete: "off", spellcheck: "false", oninput(event) {
            form[key] = event.target.value;
            update();
        } });
        const field = (title, input, hint) => h("label", { class: "field" }, title, input, hint ? h("span", { class: "space" }, hint) : null);
        return { title: "Create a topic", action: "Create", isReady: Boolean(form.local.trim()), run, body: [
            field("Name", h("input", bound("local"))),
            field("Namespace", h("input", { ...bound("namespace"), list: "new-namespaces" })),
            h("datalist", { id: "new-namespaces" }, namespaces.map((value) => h("option", { value }))),
            field("Partitions", h("input", { ...bound("partitions"), type: "number", min: 0 }), "With 0, one broker serves the topic. Any other number can be raised later."),
            field("Keep acknowledged messages", h("select", bound("retention"), RETENTIONS.map(([value, title]) => h("option", { value, selected: String(value) === form.retention }, title)))),
            field("First subscription (optional)", h("input", bound("subscription")), "It keeps all messages until its consumers have acknowledged them."),
        ] };
    }, () => {
        location.hash = addressOf(nameOf(form).full);
    });
}
