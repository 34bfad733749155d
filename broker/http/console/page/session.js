// The credentials of the person who is signed in. They are kept in the session storage of this tab and are forgotten when
// it is closed.

const KEY = "geminga-session";
let session = read();

function read() {
    try {
        return JSON.parse(sessionStorage.getItem(KEY));
    } catch {
        return null;
    }
}

function write(value) {
    session = value;
    try {
        if (value) sessionStorage.setItem(KEY, JSON.stringify(value));
        else sessionStorage.removeItem(KEY);
    } catch {
        // The browser forbids storage: the credentials last until the page is loaded again.
    }
}

// Role and end of a JSON Web Token, for display only. The broker decides whether it is valid.
function claimsOf(token) {
    try {
        const part = token.split(".")[1].replace(/-/g, "+").replace(/_/g, "/");
        const bytes = Uint8Array.from(atob(part), (letter) => letter.charCodeAt(0));
        return JSON.parse(new TextDecoder().decode(bytes)) ?? {};
    } catch {
        return {};
    }
}

// A token that was copied from a terminal may have line breaks. Returns false if a header cannot carry it.
export function signInWithToken(text) {
    const token = text.trim().replace(/^(token:|Bearer\s+)/i, "").replace(/\s/g, "");
    if (!/^[!-~]+$/.test(token)) return false;
    const claims = claimsOf(token);
    write({ authorization: `Bearer ${token}`, name: String(claims.sub ?? "token"), endsAt: claims.exp ? claims.exp * 1000 : 0 });
    return true;
}

export function signInWithPassword(name, password) {
    const bytes = new TextEncoder().encode(`${name}:${password}`);
    write({ authorization: `Basic ${btoa(String.fromCharCode(...bytes))}`, name, endsAt: 0 });
}

// The name of a user who has signed in with a password, or null.
export function userName() {
    return session?.authorization.startsWith("Basic ") ? session.name : null;
}

export function signOut() {
    write(null);
}

export function current() {
    return session;
}

export function hasEnded() {
    return Boolean(session?.endsAt) && session.endsAt < Date.now();
}
