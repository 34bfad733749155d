// The rules of a namespace: Kafka's ACLs, RabbitMQ's permissions and Mosquitto's ACL lines.
import { ask, get, path } from "./api.js";
import { openDialog } from "./dialog.js";
import { h, render } from "./dom.js";
import * as format from "./format.js";
import { live } from "./live.js";
import { table } from "./table.js";
import { unknownUserHint } from "./users.js";
import { addressField, pageLink, tag, waitingDraw } from "./widgets.js";

const INTERVAL_MS = 15000, PRINCIPALS_MAX = 200, PREFIX = "User:";
const KINDS = { kafka: "Kafka", rabbitmq: "RabbitMQ", mosquitto: "Mosquitto" };

// A field: [member of the rule, title, its choices or its first text].
const EXPRESSIONS = [["write", "Write", ""], ["read", "Read", ""]];
const FORMS = {
    "Kafka ACL": ["kafka", [
        ["permission", "Permission", ["Allow", "Deny"]],
        ["operation", "Operation", ["Read", "Write", "Create", "Delete", "Alter", "Describe", "DescribeConfigs", "AlterConfigs", "IdempotentWrite", "All"]],
        ["resourceType", "Resource", ["Topic", "Group", "TransactionalId", "Cluster"]],
        ["patternType", "Match", ["LITERAL", "PREFIXED"]],
        ["name", "Name; * for all, kafka-cluster for the cluster", ""],
        ["host", "From this IP address", "*"]]],
    "RabbitMQ permission": ["rabbitmq", [["configure", "Configure (regular expressions; empty allows nothing)", ""], ...EXPRESSIONS]],
    "RabbitMQ topic permission": ["rabbitmq", [["exchange", "Exchange", "amq.topic"], ...EXPRESSIONS]],
    "Mosquitto ACL line": ["mosquitto", [["access", "Access", ["read", "write", "readwrite", "deny"]], ["topic", "Topic filter", ""]]],
};

const principalOf = (name) => (name.startsWith(PREFIX) ? name : PREFIX + name);

function ruleText(kind, rule) {
    const quoted = JSON.stringify;
    if (kind === "kafka") return `${rule.permission} ${rule.operation} on ${rule.resourceType} ${rule.patternType} ${quoted(rule.name)} from ${rule.host}`;
    return Object.entries(rule).map(([member, value]) => `${member} ${quoted(value)}`).join(", ");
}

async function edit(where, change) {
    const [{ reason }] = await ask("POST", where, [change]);
    if (reason) throw new Error(reason);
}

function additionDialog(where, finished) {
    const values = { user: "", form: Object.keys(FORMS)[0] };
    openDialog((update) => {
        const [kind, fields] = FORMS[values.form];
        const valueOf = ([member, , given]) => values[member] ?? (Array.isArray(given) ? given[0] : given);
        function fieldDraw(field) {
            const [member, title, given] = field, properties = { id: `rule-${member}`, oninput(event) {
                values[member] = event.target.value;
                update();
            } };
            return h("label", { class: "field", "data-key": member }, title, Array.isArray(given) ?
                h("select", properties, given.map((choice) => h("option", { selected: choice === valueOf(field) }, choice))) :
                h("input", { ...properties, value: valueOf(field), autocomplete: "off", spellcheck: "false" }));
        }
        return {
            title: "Add a rule",
            body: [[["user", "User or role; * for all", ""], ["form", "Kind", Object.keys(FORMS)], ...fields].map(fieldDraw),
                h("p", { class: "hint" }, kind === "rabbitmq" ? "It replaces the user's earlier one for the vhost, or for that exchange." : "It holds for open connections, too.")],
            action: "Add",
            isReady: values.user !== "",
            async run() {
                await edit(where, { principal: principalOf(values.user), add: { [kind]: [Object.fromEntries(fields.map((field) => [field[0], valueOf(field)]))] } });
                return `The rule was added.${await unknownUserHint(principalOf(values.user).slice(PREFIX.length))}`;
            },
        };
    }, finished);
}

function removalDialog(where, { principal, kind, rule }, finished) {
    openDialog(() => ({
        title: `Remove a rule of ${principal}`,
        body: h("p", null, h("code", null, ruleText(kind, rule))),
        action: "Remove",
        isDanger: true,
        async run() {
            await edit(where, { principal, remove: { [kind]: [rule] } });
            return "The rule was removed.";
        },
    }), finished);
}

export function rulesPage(root, query) {
    const namespace = query.get("namespace") ?? "public/default", user = query.get("user") ?? "", [tenant, ...rest] = namespace.split("/");
    const where = path`namespaces/${tenant}/${rest.join("/")}/rules`, refresh = () => updates.now();
    const columns = [
        { title: "Principal", name: "name", cell: ({ principal }) => principal },
        { title: "Kind", minor: true, cell: ({ kind }) => tag(KINDS[kind]) },
        { title: "Rule", name: "name", cell: ({ kind, rule }) => ruleText(kind, rule) },
        { title: "", cell: (row) => h("button", { class: "quiet", onclick: () => removalDialog(where, row, refresh) }, "Remove…") },
    ];
    function draw(page, error) {
        const rows = page?.rules.sort((a, b) => a.principal.localeCompare(b.principal)).flatMap((all) =>
            Object.keys(KINDS).flatMap((kind) => (all[kind] ?? []).map((rule) => ({ principal: all.principal, kind, rule }))));
        render(root,
            h("div", { class: "head" }, h("div", null, h("p", { class: "path" }, h("a", { href: pageLink("namespace", { name: namespace }) }, namespace)), h("h1", null, "Rules")),
                page ? h("span", { class: "actions" }, h("button", { onclick: () => additionDialog(where, refresh) }, "Add a rule…")) : null),
            h("div", { class: "filters" }, addressField("rules", { namespace, user }, "user", "Rules of one user")),
            page ? table(columns, rows, (row) => JSON.stringify(row), {}, user ? "This user has no rules here." : "The namespace has no rules.") : waitingDraw(error),
            page?.next ? h("p", { class: "hint" }, `These are the rules of ${format.plural(page.rules.length, "principal")}. Enter a whole name to find one of the others.`) : null);
    }
    draw(null);
    const updates = live(() => get(`${where}?${user ? path`principal=${principalOf(user)}` : `limit=${PRINCIPALS_MAX}`}`), draw, INTERVAL_MS);
    return updates.stop;
}
