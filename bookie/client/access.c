#include "bookie/client/access.h"

#include <assert.h>
#include <string.h>

#include "meta/client/records_mount.h"

// SESSIONS

static void ledger_client_set(struct ledger_access *access, struct meta_client *client) {
    ledger_store_set_client(access->store, access->holds_sessions ? NULL : client);
    bookie_registry_set_client(access->registry, client);
}

static void on_replaced(struct meta_session_chain *sessions, struct meta_client *old) {
    struct ledger_access *access = rt_container_of(sessions, struct ledger_access, sessions);
    access->meta = sessions->client;
    if (!access->ledger_records) ledger_client_set(access, access->meta);
    meta_records_set_client(access->records, access->holds_sessions ? NULL : access->meta);
    bookie_racks_session_changed(&access->racks, old, access->meta != NULL);
    if (access->session && (old || !access->closed)) access->session(access);
}

static void on_ledgers_replaced(struct meta_session_chain *sessions, struct meta_client *old) {
    struct ledger_access *access = rt_container_of(sessions, struct ledger_access, ledger_sessions);
    (void)old;
    ledger_client_set(access, sessions->client);
    meta_records_set_client(access->ledger_records, sessions->client);
}

void ledger_access_replace_session(struct ledger_access *access) {
    if (!access->closed) meta_session_chain_replace(&access->sessions);
}

void ledger_access_hold(struct ledger_access *access) {
    assert(!access->ledger_records);
    access->holds_sessions = true;
    ledger_store_set_client(access->store, NULL);
    meta_records_set_client(access->records, NULL);
}

void ledger_access_release(struct ledger_access *access) {
    ledger_store_set_client(access->store, access->meta);
    meta_records_set_client(access->records, access->meta);
}

// Returns the client through which `root` is reached.
static struct meta_client *ledger_sessions_open(struct ledger_access *access,
                                                const struct ledger_access_options *options) {
    const struct meta_client_options client = {.servers = options->ledger_servers,
                                               .security = options->ledger_security,
                                               .session_timeout_ms =
                                                   (int32_t)options->session_timeout_ms};
    struct rt_why why = {{0}};
    if (!options->ledger_servers) return access->meta;
    access->ledger_sessions.replaced = on_ledgers_replaced;
    if (meta_session_chain_open(&access->ledger_sessions, access->loop, "ledger-metadata", &client,
                                &why))
        rt_panic("the servers of the ledgers were not checked: %s", why.text);
    access->ledger_records = meta_records_open(access->loop, access->ledger_sessions.client);
    meta_records_delegate(access->records, access->root, access->ledger_records);
    return access->ledger_sessions.client;
}

// OPENING AND CLOSING

static void racks_changed(struct bookie_racks *racks) {
    struct ledger_access *access = rt_container_of(racks, struct ledger_access, racks);
    if (!access->closed) ledger_client_topology_ready(access->ledgers);
}

// The record with the racks is a sibling of the ledgers' root, as in Pulsar: "/bookies" for
// "/ledgers".
static void racks_open(struct ledger_access *access, const char *path) {
    struct rt_buf beside = {0};
    size_t size = strlen(access->root);
    while (size > 0 && access->root[size - 1] != '/') size--;
    rt_buf_print(&beside, "%.*sbookies%c", (int)size, access->root, 0);
    access->racks.changed = racks_changed;
    bookie_racks_open(&access->racks, access->loop, access->records, access->registry,
                      path ? path : (const char *)beside.data);
    rt_buf_fini(&beside);
}

static struct meta_client *damage_client(struct meta_damage_sender *sender) {
    struct ledger_access *access = rt_container_of(sender, struct ledger_access, damage_sender);
    return access->ledger_records ? access->ledger_sessions.client : access->meta;
}

static void damage_log_open(struct ledger_access *access, const char *reporter) {
    access->damage = rt_damage_log_open_now(rt_loop_machine(access->loop), access->loop,
                                            reporter ? reporter : "ledger client", NULL);
    access->damage_sender.client = damage_client;
    meta_damage_sender_start(&access->damage_sender, access->loop, access->damage, access->root);
}

static void settings_free(struct ledger_access *access) {
    rt_free(access->root);
    if (access->bookie_tls) rt_tls_context_free(access->bookie_tls);
}

rt_err ledger_access_open(struct ledger_access *access, struct rt_loop *loop,
                          const struct ledger_access_options *options, struct rt_why *why) {
    void (*session)(struct ledger_access *) = access->session;
    *access = (struct ledger_access){.session = session,
                                     .loop = loop,
                                     .root = rt_strdup(options->root),
                                     .sessions.replaced = on_replaced};
    const struct meta_client_options client = {.servers = options->servers,
                                               .security = options->security,
                                               .session_timeout_ms =
                                                   (int32_t)options->session_timeout_ms};
    rt_err err = RT_OK;
    if (options->bookie_tls)
        err = rt_tls_context_open(options->bookie_tls, false, &access->bookie_tls, why);
    if (!err) err = meta_session_chain_open(&access->sessions, loop, "ledgers", &client, why);
    if (err) {
        settings_free(access);
        return err;
    }
    access->meta = access->sessions.client;
    access->records = meta_records_open(loop, access->meta);
    struct meta_client *of_ledgers = ledger_sessions_open(access, options);
    access->registry = bookie_registry_open(loop, access->root, of_ledgers);
    access->store = ledger_store_open(loop, access->root, of_ledgers);
    racks_open(access, options->racks_path);
    damage_log_open(access, options->reporter);
    struct bookies_options bookies = options->bookies;
    bookies.registry = access->registry;
    bookies.tls = access->bookie_tls;
    access->bookies = bookies_open(loop, &bookies);
    struct ledger_client_options ledgers = options->ledgers;
    ledgers.bookies = access->bookies;
    ledgers.store = access->store;
    ledgers.registry = access->registry;
    ledgers.topology = &access->racks.topology;
    access->ledgers = ledger_client_open(loop, &ledgers);
    return RT_OK;
}

static void end_rest(struct ledger_access *access);

static void part_closed(struct rt_task *task) {
    struct ledger_access *access = rt_container_of(task, struct ledger_access_part, closed)->access;
    if (--access->part_count > 0) return;
    if (!access->is_ending) return end_rest(access);
    bookie_racks_fini(&access->racks);
    settings_free(access);
    rt_defer(access->loop, access->closed);
}

static struct rt_task *part_of(struct ledger_access *access) {
    struct ledger_access_part *part = &access->parts[access->part_count++];
    part->access = access;
    rt_task_init(&part->closed, part_closed, "ledgers.part_closed");
    return &part->closed;
}

// Closes what the ledger client used. Closing the session also ends requests that the others wait
// for.
static void end_rest(struct ledger_access *access) {
    access->is_ending = true;
    bookie_racks_stop(&access->racks, access->meta);
    meta_damage_sender_stop(&access->damage_sender);
    rt_damage_log_close(access->damage, part_of(access));
    ledger_store_close(access->store, part_of(access));
    bookie_registry_close(access->registry, part_of(access));
    meta_records_close(access->records, part_of(access));
    meta_session_chain_close(&access->sessions, part_of(access));
    if (!access->ledger_records) return;
    meta_records_close(access->ledger_records, part_of(access));
    meta_session_chain_close(&access->ledger_sessions, part_of(access));
}

void ledger_access_close(struct ledger_access *access, struct rt_task *closed) {
    assert(!access->closed && closed);
    access->closed = closed;
    ledger_client_close(access->ledgers, part_of(access));
    bookies_close(access->bookies, part_of(access));
}
