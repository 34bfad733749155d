// The users of the cluster.
import { ask, getIfAllowed, path } from "./api.js";
import { openDialog } from "./dialog.js";
import { h, render } from "./dom.js";
import * as format from "./format.js";
import { live } from "./live.js";
import * as session from "./session.js";
import { table } from "./table.js";
import { addressField, tag, waitingDraw } from "./widgets.js";

const INTERVAL_MS = 15000, LOADED_MAX = 1000;

// Without `given`, the dialog adds a user.
function passwordDialog(given, finished) {
    const values = { name: given ?? "", password: "", again: "", superuser: false };
    openDialog((update) => {
        const field = (id, title, type, autocomplete) => h("label", { class: "field" }, title, h("input", { id: `new-${id}`, type, autocomplete, value: values[id], spellcheck: "false", oninput(event) {
            values[id] = event.target.value;
            update();
        } }));
        const { name, password, again, superuser } = values;
        return {
            title: given ? `Password of ${given}` : "Add a user",
            body: [
                given ? null : field("name", "Name", "text", "off"),
                field("password", "New password", "password", "new-password"),
                field("again", "Once more", "password", "new-password"),
                given ? null : h("label", { class: "check" }, h("input", { id: "new-superuser", type: "checkbox", checked: superuser, onchange(event) {
                    values.superuser = event.target.checked;
                    update();
                } }), "Superuser, who may do everything"),
                h("p", { class: "hint" }, again && !password.startsWith(again) ? "The two passwords differ." :
                    given ? "Connections that have logged in with the old password end." : "The user can log in by every protocol. Rules or permissions say what it may do."),
            ],
            action: given ? "Change" : "Add",
            isReady: name !== "" && password !== "" && password === again,
            async run() {
                const { warning } = await ask("PUT", path`users/${name}`, given ? { action: "change", password } : { action: "add", password, superuser });
                if (warning) return `The password of ${name} was stored. ${warning}.`;
                if (name === session.userName()) session.signInWithPassword(name, password);
                return given ? `The password of ${name} was changed.` : `${name} was added.`;
            },
        };
    }, finished);
}

function removalDialog(name, finished) {
    openDialog(() => ({
        title: `Remove ${name}`,
        body: [h("p", null, "Connections with its password end. Its grants, rules and other rights are removed; denials stay."),
               name === session.current()?.name ? h("p", { class: "why" }, "You are signed in as this user, and lose its rights.") : null],
        action: "Remove",
        isDanger: true,
        confirm: name,
        async run() {
            const { warning } = await ask("DELETE", path`users/${name}`);
            return warning ? `${name} was removed. ${warning}.` : `${name} was removed.`;
        },
    }), finished);
}

// Brokers list users in the order of a hash. If there are too many, a name is also looked up as it is.
async function usersLoad(search) {
    const page = await getIfAllowed(`users?limit=${LOADED_MAX}`);
    if (!page) return { users: [session.userName() && await getIfAllowed(path`users/${session.userName()}`)].filter(Boolean), isOwn: true };
    const users = page.users.filter(({ name }) => name.toLowerCase().includes(search.toLowerCase()));
    const exact = page.next && search && !users.some(({ name }) => name === search) ? await getIfAllowed(path`users/${search}`) : null;
    return { users: [...users, ...(exact ? [exact] : [])].sort((a, b) => a.name.localeCompare(b.name)), hasMore: Boolean(page.next) };
}

// A right for a misspelled name has no effect. Returns a sentence if no user has the name, and "" if one has or it is not known.
export async function unknownUserHint(name) {
    const found = name.includes("*") || name === "ANONYMOUS" ? null : await usersLoad(name).catch(() => null);
    if (!found || found.isOwn || found.users.some((user) => user.name === name)) return "";
    return ` No user is named “${name}”: check the spelling, unless a token, a certificate or basicAuthConf gives this role.`;
}

export function usersPage(root, query) {
    const search = query.get("search") ?? "", refresh = () => updates.now();
    function draw(found, error) {
        const columns = [
            { title: "User", name: "name", cell: ({ name }) => name },
            { title: "", cell: (user) => [user.superuser ? tag("superuser") : null, user.hasPassword ? null : tag("no password"), (user.tags ?? []).map((text) => tag(text))] },
            { title: "", cell: ({ name }) => [h("button", { class: "quiet", onclick: () => passwordDialog(name, refresh) }, "Password…"),
                found.isOwn ? null : h("button", { class: "quiet", onclick: () => removalDialog(name, refresh) }, "Remove…")] },
        ];
        const manages = found && !found.isOwn;
        render(root,
            h("div", { class: "head" }, h("h1", null, "Users"), manages ? h("span", { class: "actions" }, h("button", { onclick: () => passwordDialog(null, refresh) }, "Add a user…")) : null),
            manages ? h("div", { class: "filters" }, addressField("users", { search }, "search", "Search users")) : null,
            found ? table(columns, found.users, ({ name }) => name, {}, search ? "No user has this name." : manages ? "The cluster has no users." : "You have not signed in as one of the cluster's users.") : waitingDraw(error),
            h("p", { class: "hint" }, found?.isOwn ? "Only superusers see the other users." :
                found?.hasMore ? `The cluster has more than ${format.count(LOADED_MAX)} users. Search for a whole name to find one of the others.` : "Each namespace has the rules for what users may do in it."));
    }
    draw(null);
    const updates = live(() => usersLoad(search), draw, INTERVAL_MS);
    return updates.stop;
}
