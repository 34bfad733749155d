// Asks before something is changed. A dialog says what will happen, runs the action and shows why it failed.
import { h, render } from "./dom.js";
import * as notice from "./notice.js";

// `draw` returns the contents, and is called again after each input: {title, body, action, isDanger, confirm, run}.
// `confirm`: a text that has to be typed first, for actions that cannot be undone. Without `action` it only shows something.
// `run` returns what was done: a text, or an ApiError if only a part was done.
export function openDialog(draw, finished = () => {}) {
    const dialog = h("dialog", { "aria-labelledby": "dialog-title" });
    let fault = "", isRunning = false;

    function update() {
        const content = draw(update);
        const typed = dialog.querySelector("#confirm")?.value ?? "";
        const isReady = !isRunning && (!content.confirm || typed === content.confirm) && content.isReady !== false;
        render(dialog, h("form", { method: "dialog", onsubmit: (event) => submit(event, content), oninput: faultClear },
            h("h2", { id: "dialog-title" }, content.title),
            content.body,
            content.confirm ? h("label", { class: "field" }, "To confirm, type ", h("code", null, content.confirm),
                h("input", { id: "confirm", value: typed, autocomplete: "off", spellcheck: "false", oninput: update })) : null,
            fault ? h("p", { class: "fault", role: "alert" }, fault) : null,
            h("div", { class: "buttons" },
                h("button", { type: "button", onclick: () => dialog.close() }, content.action ? "Cancel" : "Close"),
                content.action ? h("button", { class: content.isDanger ? "danger" : "main", disabled: !isReady }, isRunning ? "Working…" : content.action) : null)));
    }

    function faultClear() {
        if (!fault) return;
        fault = "";
        update();
    }

    async function submit(event, content) {
        event.preventDefault();
        if (isRunning) return;
        isRunning = true;
        fault = "";
        update();
        try {
            const outcome = await content.run();
            dialog.close();
            finished();
            if (outcome instanceof Error) notice.failed("done", outcome);
            else notice.done("done", outcome);
        } catch (error) {
            fault = error.message;
            if (!dialog.open) notice.failed("done", error);
        }
        isRunning = false;
        update();
    }

    // Over another page, as after the browser's Back, the dialog would seem to act on that page's subject.
    const leave = () => dialog.close();
    addEventListener("hashchange", leave);
    dialog.addEventListener("close", () => {
        removeEventListener("hashchange", leave);
        dialog.remove();
    });
    document.body.append(dialog);
    update();
    dialog.showModal();
}
