// The frame of the console: header, sign-in, and the page that the address names.
import { amqpPage } from "./amqp.js";
import { ApiError, get, getIfAllowed, whenSignedOut } from "./api.js";
import { clusterPage } from "./cluster.js";
import { deadLettersPage, lettersPage } from "./dead_letters.js";
import { h, render } from "./dom.js";
import { groupPage, kafkaPage } from "./kafka.js";
import { devicePage, mqttPage } from "./mqtt.js";
import { homeNamespace, namespacePage, namespacesPage, ownNamespacesForget, ownNamespacesLoad } from "./namespaces.js";
import * as notice from "./notice.js";
import { overviewPage } from "./overview.js";
import { regionPage } from "./region.js";
import { rulesPage } from "./rules.js";
import * as session from "./session.js";
import { signInForm } from "./sign_in.js";
import { subjectPage, subjectsPage } from "./subjects.js";
import { topicPage } from "./topic.js";
import { topicsPage } from "./topics.js";
import { transactionsPage } from "./transactions.js";
import { usersPage } from "./users.js";

// The part of the address before "?" chooses the page. A page draws into `root` and returns a function that ends it.
const pages = {
    overview: { title: "Overview", open: overviewPage, isInMenu: true },
    topics: { title: "Topics", open: topicsPage, isInMenu: true },
    topic: { title: "Topic", open: topicPage, menu: "topics" },
    "dead-letters": { title: "Dead letters", open: deadLettersPage, isInMenu: true },
    letters: { title: "Dead letters", open: lettersPage, menu: "dead-letters" },
    namespaces: { title: "Namespaces", open: namespacesPage, isInMenu: true },
    namespace: { title: "Namespace", open: namespacePage, menu: "namespaces" },
    rules: { title: "Rules", open: rulesPage, menu: "namespaces" },
    transactions: { title: "Transactions", open: transactionsPage, isInMenu: true },
    kafka: { title: "Kafka", open: kafkaPage, isInMenu: true },
    group: { title: "Group", open: groupPage, menu: "kafka" },
    subjects: { title: "Subjects", open: subjectsPage, menu: "kafka" },
    subject: { title: "Subject", open: subjectPage, menu: "kafka" },
    mqtt: { title: "MQTT", open: mqttPage, isInMenu: true },
    device: { title: "Device", open: devicePage, menu: "mqtt" },
    amqp: { title: "AMQP", open: amqpPage, isInMenu: true },
    users: { title: "Users", open: usersPage, isInMenu: true },
    cluster: { title: "Cluster", open: clusterPage, isInMenu: true },
    region: { title: "Region", open: regionPage, isInMenu: true },
};
const FIRST = "overview";

const header = document.getElementById("header"), root = document.getElementById("page");
let close = () => {}, shown = "", cluster = "", needsSignIn = false, hasAuthentication = true;

function addressNow() {
    const [, name = "", query = ""] = /^#\/([^?]*)\??(.*)$/s.exec(location.hash) ?? [];
    return { name: Object.hasOwn(pages, name) ? name : FIRST, query: new URLSearchParams(query) };
}

function signOut() {
    session.signOut();
    location.reload();
}

function userDraw() {
    const current = session.current();
    if (current) return [h("span", { class: "user", title: "Signed in with this role" }, current.name), h("button", { class: "quiet", onclick: signOut }, "Sign out")];
    return needsSignIn || !hasAuthentication ? [] : [h("button", { class: "quiet", onclick: () => signInShow("") }, "Sign in")];
}

function headerDraw() {
    const links = Object.entries(pages).filter(([, page]) => page.isInMenu).map(([name, page]) =>
        h("a", { href: `#/${name}`, "aria-current": name === (pages[shown]?.menu ?? shown) ? "page" : null }, page.title));
    render(header,
        h("a", { class: "brand", href: "#/" }, "Geminga", cluster ? h("span", null, cluster) : null),
        needsSignIn ? null : h("nav", { "aria-label": "Pages" }, links),
        h("div", { class: "session" }, userDraw()));
}

function signInShow(reason) {
    close();
    close = () => {};
    shown = "";
    needsSignIn = true;
    notice.clear("done");
    for (const dialog of document.querySelectorAll("dialog")) dialog.close();
    headerDraw();
    root.replaceChildren(signInForm(session.hasEnded() ? "Your token has ended. Sign in with a new one." : reason, start));
    root.querySelector("textarea, input")?.focus();
}

function pageOpen() {
    if (needsSignIn) return;
    const { name, query } = addressNow();
    if (!query.get("namespace") && homeNamespace()) query.set("namespace", homeNamespace());
    close();
    if (shown !== name) root.replaceChildren();
    shown = name;
    document.title = `${query.get("name") ?? pages[name].title} · Geminga`;
    headerDraw();
    close = pages[name].open(root, query) ?? (() => {});
}

async function start() {
    needsSignIn = false;
    notice.clear("done");
    ownNamespacesForget();
    try {
        const settings = await getIfAllowed("brokers/configuration/runtime"), clusters = settings ? [] : await get("clusters");
        cluster = clusters.length === 1 ? clusters[0] : "";
        cluster = settings?.clusterName ?? cluster;
        hasAuthentication = String(settings?.authenticationEnabled) !== "false";
        if (!settings) await ownNamespacesLoad();
    } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        if (error.status === 401) return;  // the sign-in form is shown
    }
    pageOpen();
}

whenSignedOut((reason) => {
    if (!needsSignIn) signInShow(session.current() ? reason : "");
});
addEventListener("hashchange", () => {
    notice.clearOtherPages();
    pageOpen();
    window.scrollTo(0, 0);
});
start();
