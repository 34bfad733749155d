// The versions of a topic's schema, the newest first.
import { getIfExists, path } from "./api.js";
import { h } from "./dom.js";
import * as format from "./format.js";
import { live } from "./live.js";
import { partitionOf, split } from "./topic_names.js";
import { waitingDraw } from "./widgets.js";

const INTERVAL_MS = 10000;

function textOf(data) {
    try {
        return JSON.stringify(JSON.parse(data), null, 2);
    } catch {
        return data;
    }
}

function versionDraw(one, i) {
    const properties = Object.entries(one.properties ?? {}).map(([name, value]) => `${name}=${value}`).join(", ");
    return h("details", { class: "message", "data-key": String(one.version), open: i === 0 },
        h("summary", null, h("b", null, `Version ${one.version}`), h("span", { class: "tag" }, one.type), h("span", { class: "weak" }, format.time(one.timestamp)), properties ? h("span", { class: "weak" }, properties) : null),
        one.data ? h("pre", { tabindex: 0 }, textOf(one.data)) : null);
}

export function schemaTab(page) {
    const name = split(partitionOf(page.name.full)?.base ?? page.name.full);  // all partitions have one schema
    let versions = null, fault = null;
    const updates = live(() => getIfExists(path`schemas/${name.tenant}/${name.namespace}/${name.local}/schemas`), (answer, error) => {
        versions = error ? null : (answer?.getSchemaResponses ?? []).sort((a, b) => b.version - a.version);
        fault = error;
        page.draw();
    }, INTERVAL_MS);

    function draw() {
        if (!versions) return waitingDraw(fault);
        return versions.length ? versions.map(versionDraw) : h("div", { class: "empty" }, "This topic has no schema: messages are bytes.");
    }
    return { draw, close: updates.stop };
}
