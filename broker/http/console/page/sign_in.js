// The sign-in form, for clusters with authentication.
import { h } from "./dom.js";
import * as session from "./session.js";

export function signInForm(reason, signedIn) {
    const token = h("textarea", { id: "token", rows: 2, spellcheck: "false", autocomplete: "off", placeholder: "eyJhbGciOi…" });
    const name = h("input", { id: "user", autocomplete: "username" });
    const password = h("input", { id: "password", type: "password", autocomplete: "current-password" });
    const fault = h("p", { class: "fault", role: "alert" }, reason);

    function submit(event) {
        event.preventDefault();
        const hasToken = token.value.trim() !== "";
        if (!hasToken && !name.value) return fault.replaceChildren("Enter a token, or a user name with its password.");
        if (!hasToken) session.signInWithPassword(name.value, password.value);
        else if (!session.signInWithToken(token.value)) return fault.replaceChildren("This is no token: it has characters outside of ASCII. Copy it again.");
        signedIn();
    }

    return h("form", { class: "sign-in", onsubmit: submit },
        h("h1", null, "Sign in"),
        fault,
        h("label", { for: "user" }, "User name"), name,
        h("label", { for: "password" }, "Password"), password,
        h("label", { for: "token" }, "Or a token"), token,
        h("p", { class: "hint" }, "Create one with ", h("code", null, "geminga tokens create --subject ROLE --secret-key FILE"), "."),
        h("button", { class: "main" }, "Sign in"),
        h("p", { class: "hint" }, "This tab keeps it until you sign out or close the tab."));
}
