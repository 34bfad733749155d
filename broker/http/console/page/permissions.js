// Permissions of roles on a namespace.
import { ask, get, path } from "./api.js";
import { openDialog } from "./dialog.js";
import { h } from "./dom.js";
import * as notice from "./notice.js";
import { writeUnchanged } from "./policies.js";
import { table } from "./table.js";
import { unknownUserHint } from "./users.js";

const ACTIONS = { produce: "Produce", consume: "Consume", functions: "Functions", sources: "Sources", sinks: "Sinks", packages: "Packages" };

// The boxes show what the role has, with the person's changes on top, whether the role is typed before or after them.
function permissionDialog(base, space, given, finished) {
    const read = async () => new Map(Object.entries((await get(`${base}/permissions`)) ?? {}));
    const changes = new Map();
    let role = given;
    read().then((grants) => openDialog((update) => {
        const before = grants.get(role) ?? [], wanted = [...new Set([...before, ...changes.keys()])].filter((action) => changes.get(action) ?? true);
        const revokes = before.length > 0 && !wanted.length;
        return {
            title: given ? `Permissions of ${given}` : "Grant permissions",
            body: [
                given ? null : h("label", { class: "field" }, "Role", h("input", { id: "role", value: role, autocomplete: "off", spellcheck: "false", oninput: (event) => {
                    role = event.target.value.trim();
                    update();
                } })),
                h("fieldset", null, h("legend", null, `On all topics of ${space}`), Object.entries(ACTIONS).map(([action, title]) =>
                    h("label", { class: "check" }, h("input", { type: "checkbox", "data-action": action, checked: wanted.includes(action), onchange: (event) => {
                        changes.set(action, event.target.checked);
                        update();
                    } }), title))),
                h("p", { class: "hint" }, "Connected producers and consumers that lose their permission are disconnected."),
            ],
            action: revokes ? "Revoke all" : "Grant",
            isDanger: revokes,
            isReady: role !== "" && (wanted.length > 0 || revokes),
            async run() {
                const where = `${base}/permissions/${encodeURIComponent(role)}`;
                await writeUnchanged(async () => (await read()).get(role) ?? [], before, (now) => grants.set(role, now),
                    () => (revokes ? ask("DELETE", where) : ask("POST", where, wanted)));
                return revokes ? `${role} has no permissions on ${space} any more.` : `${role} may now: ${wanted.join(", ")}.${await unknownUserHint(role)}`;
            },
        };
    }, finished)).catch((error) => notice.failed("done", error));
}

export function permissionsDraw(space, roles, finished) {
    const [tenant, ...rest] = space.split("/"), base = path`namespaces/${tenant}/${rest.join("/")}`;
    const columns = [
        { title: "Role", name: "name", cell: ([role]) => role },
        { title: "May", cell: ([, actions]) => actions.map((action) => h("span", { class: "tag" }, ACTIONS[action] ?? action)) },
        { title: "", cell: ([role]) => h("button", { class: "quiet", onclick: () => permissionDialog(base, space, role, finished) }, "Change…") },
    ];
    return [table(columns, Object.entries(roles ?? {}).sort(), ([role]) => role, {}, "No role has a permission here. Superusers and administrators of the tenant need none."),
            h("p", null, h("button", { onclick: () => permissionDialog(base, space, "", finished) }, "Grant…"))];
}
