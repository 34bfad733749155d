// Dialogs that change a Kafka group: reset its offsets, delete it.
import { ask } from "./api.js";
import { listenerRoute } from "./brokers.js";
import { openDialog } from "./dialog.js";
import { h } from "./dom.js";
import { fieldsOf, Preview } from "./form.js";
import * as format from "./format.js";
import { table } from "./table.js";

const ROWS_MAX = 100, HOUR_MS = 3600000;
const TARGETS = [["earliest", "the oldest record"], ["latest", "the end"], ["time", "the first record since a time"], ["offset", "an offset"], ["shift", "the present offset plus a number"]];

const columns = [
    { title: "Partition", name: "name", cell: (row) => `${row.topic} · ${row.partition}` },
    { title: "Now", isNumber: true, cell: (row) => format.count(row.offset) }, { title: "New", isNumber: true, cell: (row) => format.count(row.newOffset) },
];

// Only stored records count. Without a commit, the group has read none of them.
const placeOf = ({ offset = 0, startOffset, endOffset }) => Math.min(Math.max(offset, startOffset), endOffset);
// Offsets that the group moves over. `sign` 1: forwards.
const distanceOf = (rows, sign) => rows.reduce((sum, row) => sum + Math.max(0, sign * (row.newOffset - placeOf(row))), 0);

function outcomeDraw({ partitions: rows }) {
    const skipped = distanceOf(rows, 1), repeated = distanceOf(rows, -1);
    return [
        table(columns, rows.slice(0, ROWS_MAX), () => null),
        rows.length > ROWS_MAX ? h("p", { class: "hint" }, `The first ${ROWS_MAX} of ${format.plural(rows.length, "partition")}.`) : null,
        repeated ? h("p", null, `The group gets up to ${format.plural(repeated, "record")} again.`) : null,
        skipped ? h("p", { class: "why" }, `The group skips up to ${format.plural(skipped, "record")}.`) : null,
    ];
}

export function offsetsDialog(namespace, group, finished) {
    const values = { topic: "", partitions: "", to: "earliest", offset: "", shift: "", time: format.time(Date.now() - HOUR_MS).replace(" ", "T") };
    const topics = [...new Set(group.partitions.map((row) => row.topic))];
    function send(isDryRun) {
        const { to, topic, partitions } = values, value = to === "time" ? values.time && new Date(values.time).getTime() : values[to];
        if (value === "") return null;
        return ask("POST", listenerRoute("kafka", namespace, "group-offsets",
            { group: group.name, topic, partitions: topic && partitions.replaceAll(" ", ""), to, value: value ?? "", "dry-run": isDryRun }));
    }
    const preview = new Preview(() => send(true));
    openDialog((update) => {
        const field = fieldsOf(values, () => {
            preview.ask(update);
            update();
        });
        if (!preview.timer) preview.ask(update);
        return {
            title: `Reset the offsets of ${group.name}`, action: "Reset", isReady: Boolean(preview.result), isDanger: distanceOf(preview.result?.partitions ?? [], 1) > 0,
            body: [
                field.text("topic", "Topic", null, { list: "group-topics", placeholder: "all that the group has read" }),
                h("datalist", { id: "group-topics" }, topics.map((value) => h("option", { value }))),
                values.topic ? field.text("partitions", "Partitions", null, { placeholder: "all, or such as 0,2" }) : null,
                field.choice("to", "Continue with", TARGETS),
                values.to === "time" ? field.text("time", "Time", null, { type: "datetime-local", step: 1 }) : null,
                values.to === "offset" ? field.text("offset", "Offset", "An offset outside of the log becomes its start or end.", { type: "number", min: 0 }) : null,
                values.to === "shift" ? field.text("shift", "Number", "A negative number goes back.", { type: "number" }) : null,
                preview.draw(outcomeDraw),
            ],
            run: async () => `The offsets of ${format.plural((await send(false)).partitions.length, "partition")} were reset.`,
        };
    }, finished);
}

export function groupDeletionDialog(namespace, { name }, finished) {
    openDialog(() => ({
        title: "Delete the group", action: "Delete", isDanger: true, confirm: name,
        body: h("p", null, "Its offsets are deleted. A consumer that joins it later starts where its auto.offset.reset says, so it may skip or repeat records. ", h("b", null, "This cannot be undone.")),
        run: () => ask("DELETE", listenerRoute("kafka", namespace, "group", { group: name })).then(() => "The group was deleted."),
    }), finished);
}
