// The ledgers of a topic: which bookies have their copies, and which were offloaded.
import { get } from "./api.js";
import { h } from "./dom.js";
import * as format from "./format.js";
import { live } from "./live.js";
import { table } from "./table.js";
import { addressOf, pathOf } from "./topic_names.js";
import { waitingDraw } from "./widgets.js";

const INTERVAL_MS = 10000;

function stateOf(ledger, isOpen) {
    if (ledger.underReplicated) return h("span", { class: "tag bad", title: "Some copies are missing. Auto-recovery makes new ones." }, "copies missing");
    if (ledger.offloaded) return h("span", { class: "tag" }, "offloaded");
    return isOpen ? h("span", { class: "tag good" }, "open") : "closed";
}

// An ensemble with more bookies than copies spreads the entries over them.
function copiesOf(ledger) {
    if (!ledger.ensembles) return ledger.offloaded ? "in tiered storage only" : "–";
    return ledger.ensembles.map((ensemble, i) => h("div", null,
        ledger.ensembles.length > 1 ? h("span", { class: "weak" }, `from entry ${format.count(ensemble.firstEntry)}: `) : null,
        ensemble.bookies.join(", "),
        i === 0 && ensemble.bookies.length > ledger.writeQuorum ? h("span", { class: "weak" }, ` (${format.plural(ledger.writeQuorum, "copy", "copies")} of each entry)`) : null));
}

const columns = [
    { title: "Ledger", isNumber: true, cell: ({ ledger }) => ledger.ledgerId },
    { title: "Entries", isNumber: true, cell: ({ entries }) => format.count(entries) },
    { title: "Size", isNumber: true, cell: ({ size }) => format.bytes(size) },
    { title: "State", cell: ({ ledger, isOpen }) => stateOf(ledger, isOpen) },
    { title: "Copies on", name: "name", cell: ({ ledger }) => copiesOf(ledger) },
];

// The broker reports no entries for the open ledger, but has them in other members.
function rowsOf(internals) {
    const last = internals.ledgers.length - 1;
    return internals.ledgers.map((ledger, i) => {
        const isOpen = i === last && internals.state === "LedgerOpened";
        return { ledger, isOpen, entries: isOpen ? internals.currentLedgerEntries : ledger.entries, size: isOpen ? internals.currentLedgerSize : ledger.size };
    }).reverse();
}

export function ledgersTab(page) {
    let internals = null, fault = null;
    if (page.partitions) return { draw: () => choosePartition(page, "ledgers") };
    const updates = live(() => get(`${pathOf(page.name)}/internalStats?metadata=true`), (result, error) => {
        internals = result;
        fault = error;
        page.draw();
    }, INTERVAL_MS);

    function draw() {
        if (!internals) return waitingDraw(fault);
        const compacted = internals.compactedLedger;
        return [
            table(columns, rowsOf(internals), ({ ledger }) => String(ledger.ledgerId), {}, "No ledger yet. The first message makes one."),
            compacted?.ledgerId >= 0 ? h("p", { class: "hint" }, `Compacted: ledger ${compacted.ledgerId} with ${format.plural(compacted.entries, "entry", "entries")}, ${format.bytes(compacted.size)}.`) : null,
        ];
    }
    return { draw, close: updates.stop };
}

export function choosePartition({ name, partitions }, tab) {
    const links = Array.from({ length: Math.min(partitions, 500) }, (_, i) => h("a", { class: "chip", href: addressOf(`${name.full}-partition-${i}`, tab) }, i));
    return h("div", { class: "choice" }, h("p", null, "Each partition has its own. Choose one:"), h("p", { class: "chips" }, links));
}
