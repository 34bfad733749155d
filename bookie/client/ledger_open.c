// Creates ledgers and opens existing ones.
#include <assert.h>
#include <string.h>

#include "bookie/client/ledger_internal.h"
#include "bookie/client/racks.h"
#include "bookie/client/space.h"

// COMPLETION

static void open_run(struct rt_task *task) {
    struct ledger_open *open = rt_container_of(task, struct ledger_open, finish);
    struct ledger_client *client = open->client;
    rt_buf_fini(&open->password);
    rt_arena_fini(&open->arena);
    open->done(open, open->err);
    ledger_client_drop(client);
}

void ledger_open_finish(struct ledger_open *open, rt_err err) {
    if (err && open->ledger) {
        ledger_free(open->ledger);
        open->ledger = NULL;
    }
    open->err = err;
    rt_task_init(&open->finish, open_run, "ledger opened");
    rt_defer(open->client->loop, &open->finish);
}

void ledger_open_init(struct ledger_client *client, struct ledger_open *open,
                      ledger_open_done_fn *done) {
    memset(open, 0, sizeof(*open));
    open->client = client;
    open->done = done;
    rt_list_init(&open->link);
    ledger_client_hold(client);
}

// CREATING

void ledger_open_writer_start(struct ledger_open *open, struct ledger_end end) {
    struct ledger_client *client = open->client;
    struct ledger *ledger = open->ledger;
    ledger->copy_token = ledger_copy_token(ledger->metadata);
    client->has_copies |= ledger->copy_token != 0;
    const struct ledger_writer_options options = {
        .shape = ledger->shape,
        .last_entry = end.last_entry,
        .length = end.length,
        .bytes_max = client->options.add_bytes_max,
        .slot_bytes_max = 3 * client->options.add_bytes_max,
        .quorum_timeout_ms = client->options.quorum_timeout_ms,
        .delays_changes = open->delays_changes,
        .planted_bugs = client->options.planted_writer_bugs};
    ledger_writer_start(ledger, &options);
    ledger_growth_note(ledger);
}

static void created(struct ledger_store_op *op, rt_err err) {
    struct ledger_open *open = rt_container_of(op, struct ledger_open, op);
    struct ledger_client *client = open->client;
    const struct proto_ledger_metadata *metadata = open->metadata;
    const bool is_copy = metadata->state == PROTO_LEDGER_CLOSED || ledger_copy_token(metadata);
    if (err == RT_EEXIST && is_copy) err = RT_EAGAIN;  // an earlier writer may have created it
    if (err) {
        ledger_open_finish(open, rt_why_set(&open->why, err, "writing the metadata of a ledger: %s",
                                            rt_err_text(err)));
        return;
    }
    struct ledger *ledger = open->ledger = ledger_new(client, op->ledger);
    proto_ledger_keys_make(&ledger->keys, metadata->digest, metadata->password);
    ledger_set_metadata(ledger, metadata, op->version);
    if (metadata->state == PROTO_LEDGER_OPEN)
        ledger_open_writer_start(open, (struct ledger_end){-1, 0});
    ledger_open_finish(open, RT_OK);
}

static unsigned larger(unsigned a, unsigned b) {
    return a > b ? a : b;
}

// Additional replicas raise the ack quorum to a majority. Otherwise each of them would be one more
// bookie that has to answer before the ledger can be recovered.
static struct ledger_shape shape_raise(const struct proto_ledger_metadata *least, unsigned replicas,
                                       unsigned acks) {
    if (replicas > least->write_quorum) acks = larger(acks, replicas / 2 + 1);
    return (struct ledger_shape){larger(least->ensemble_size, replicas), replicas,
                                 larger(least->ack_quorum, acks < replicas ? acks : replicas)};
}

bool ledger_ensemble_choose(struct ledger_client *client, struct proto_ledger_metadata *metadata,
                            struct ledger_preference preference, struct rt_bytes *bookies,
                            struct rt_why *why) {
    unsigned replicas = larger(metadata->write_quorum, preference.write_quorum);
    assert(replicas <= LEDGER_ENSEMBLE_MAX);
    for (; replicas >= metadata->write_quorum; replicas--) {
        const struct ledger_shape shape = shape_raise(metadata, replicas, preference.ack_quorum);
        if (!ledger_place(client, metadata, &shape, NULL, 0, bookies, why)) continue;
        metadata->ensemble_size = shape.ensemble_size;
        metadata->write_quorum = shape.write_quorum;
        metadata->ack_quorum = shape.ack_quorum;
        return true;
    }
    return false;
}

static bool knows_bookies(const struct ledger_client *client) {
    struct ledger_topology *topology = client->options.topology;
    return bookie_registry_is_ready(client->options.registry) &&
           (!topology || topology->is_ready(topology));
}

// Creates the ledger once registry and topology are ready.
static void creation_go_on(struct ledger_open *open) {
    struct ledger_client *client = open->client;
    struct proto_ledger_metadata *metadata = open->metadata;
    struct rt_bytes bookies[LEDGER_ENSEMBLE_MAX];
    if (!knows_bookies(client)) return;
    rt_list_remove(&open->link);
    if (!ledger_ensemble_choose(client, metadata, open->preference, bookies, &open->why)) {
        ledger_open_finish(open, RT_EUNREACHABLE);
        return;
    }
    ledger_metadata_put(metadata, &open->arena, 0, bookies);
    ledger_store_create(client->options.store, &open->op, open->id, metadata, created);
}

void ledger_creation_start(struct ledger_open *open) {
    rt_list_push_back(&open->client->creations, &open->link);
    creation_go_on(open);
}

void ledger_creations_go_on(struct ledger_client *client) {
    rt_list_each_safe (link, &client->creations)
        creation_go_on(rt_container_of(link, struct ledger_open, link));
}

static const struct proto_ledger_custom *custom_copy(struct rt_arena *arena,
                                                     const struct ledger_recipe *recipe) {
    struct proto_ledger_custom *custom =
        rt_arena_zero(arena, recipe->custom_count + 1, sizeof(*custom));
    for (size_t i = 0; i < recipe->custom_count; i++) {
        custom[i].key = rt_arena_copy(arena, recipe->custom[i].key);
        custom[i].value = rt_arena_copy(arena, recipe->custom[i].value);
    }
    if (recipe->isolation)
        custom[recipe->custom_count] =
            (struct proto_ledger_custom){RT_BYTES_LITERAL(BOOKIE_ISOLATION_KEY),
                                         rt_arena_copy(arena, rt_bytes_of(recipe->isolation))};
    return custom;
}

bool ledger_client_has_bookies(struct ledger_client *client, const struct ledger_recipe *recipe) {
    struct rt_bytes bookies[LEDGER_ENSEMBLE_MAX];
    struct rt_arena arena = {0};
    struct rt_why why = {{0}};
    if (ledger_shape_check(&recipe->shape, &why)) return false;
    if (!knows_bookies(client)) return true;
    struct proto_ledger_metadata metadata = {
        .state = PROTO_LEDGER_OPEN,
        .digest = PROTO_DIGEST_CRC32C,
        .ensemble_size = recipe->shape.ensemble_size,
        .write_quorum = recipe->shape.write_quorum,
        .ack_quorum = recipe->shape.ack_quorum,
        .custom = custom_copy(&arena, recipe),
        .custom_count = recipe->custom_count + (recipe->isolation != NULL)};
    const bool has_bookies =
        ledger_ensemble_choose(client, &metadata, recipe->preference, bookies, &why);
    rt_arena_fini(&arena);
    return has_bookies;
}

void ledger_create(struct ledger_client *client, struct ledger_open *open,
                   const struct ledger_recipe *recipe, ledger_open_done_fn *done) {
    const struct ledger_shape *shape = &recipe->shape;
    ledger_open_init(client, open, done);
    rt_err err = ledger_shape_check(shape, &open->why);
    if (err) {
        ledger_open_finish(open, err);
        return;
    }
    uint64_t wall_ns = rt_machine_wall_ns(rt_loop_machine(client->loop));
    open->preference = recipe->preference;
    open->delays_changes = recipe->delays_changes;
    open->id = recipe->has_id ? recipe->id : -1;
    open->metadata = rt_arena_zero(&open->arena, 1, sizeof(*open->metadata));
    *open->metadata = (struct proto_ledger_metadata){
        .version = 3,
        .ensemble_size = shape->ensemble_size,
        .write_quorum = shape->write_quorum,
        .ack_quorum = shape->ack_quorum,
        .state = PROTO_LEDGER_OPEN,
        .last_entry = -1,
        .has_password = true,
        .digest = recipe->digest ? recipe->digest : PROTO_DIGEST_CRC32C,
        .password = rt_arena_copy(&open->arena, recipe->password),
        .has_ctime = true,
        .ctime_ms = (int64_t)(wall_ns / RT_NS_PER_MS),
        .custom = custom_copy(&open->arena, recipe),
        .custom_count = recipe->custom_count + (recipe->isolation != NULL)};
    ledger_creation_start(open);
}

// OPENING

// The keys are those that the ledger was created with. If it has an empty password, it opens with
// any password: brokers create such ledgers until managedLedgerPassword is set. Metadata in old
// formats have no password and no digest type. Then the bookies check the password, and the digest
// is CRC32, which old clients used.
static rt_err keys_make(struct ledger *ledger, struct ledger_open *open) {
    const struct proto_ledger_metadata *metadata = ledger->metadata;
    struct rt_bytes password = rt_buf_bytes(&open->password);
    if (metadata->has_password && metadata->password.size &&
        !rt_bytes_equal(metadata->password, password))
        return rt_why_set(&open->why, RT_EACCESS, "ledger %lld has another password",
                          (long long)ledger->id);
    if (metadata->has_password) password = metadata->password;
    proto_ledger_keys_make(
        &ledger->keys, metadata->has_password ? metadata->digest : PROTO_DIGEST_CRC32, password);
    return RT_OK;
}

static void lac_known(struct ledger_op *op, rt_err err) {
    struct ledger_open *open = rt_container_of(op, struct ledger_open, lac);
    if (err)
        err = rt_why_set(&open->why, err, "reading the last confirmed entry of ledger %lld: %s",
                         (long long)open->ledger->id, rt_err_text(err));
    ledger_open_finish(open, err);
}

static void opened(struct ledger_store_op *op, rt_err err) {
    struct ledger_open *open = rt_container_of(op, struct ledger_open, op);
    if (err) {
        ledger_open_finish(open, rt_why_set(&open->why, err,
                                            "reading the metadata of ledger %lld: "
                                            "%s",
                                            (long long)open->id, rt_err_text(err)));
        return;
    }
    struct ledger *ledger = open->ledger = ledger_new(open->client, open->id);
    ledger_set_metadata(ledger, op->metadata, op->version);
    err = ledger_shape_check(&ledger->shape, &open->why);
    if (!err) err = keys_make(ledger, open);
    if (err || ledger->metadata->state == PROTO_LEDGER_CLOSED) {
        ledger_open_finish(open, err);
    } else if (open->recovers && ledger_copy_token(ledger->metadata)) {
        ledger_open_finish(open, rt_why_set(&open->why, RT_EBUSY,
                                            "ledger %lld is an open copy: only its writer ends it",
                                            (long long)ledger->id));
    } else if (open->recovers) {
        ledger_recover(ledger, open, ledger_open_finish);
    } else {
        ledger_read_lac(ledger, &open->lac, lac_known);
    }
}

void ledger_open(struct ledger_client *client, struct ledger_open *open, int64_t id,
                 struct rt_bytes password, enum ledger_purpose purpose, ledger_open_done_fn *done) {
    ledger_open_init(client, open, done);
    open->id = id;
    open->recovers = purpose == LEDGER_RECOVER;
    rt_buf_append(&open->password, password);
    ledger_store_read(client->options.store, &open->op, id, &open->arena, NULL, opened);
}

void ledger_recover_without(struct ledger_client *client, struct ledger_open *open, int64_t id,
                            struct rt_bytes password, const struct rt_bytes *forgetful,
                            unsigned count, ledger_open_done_fn *done) {
    ledger_open(client, open, id, password, LEDGER_RECOVER, done);
    struct rt_bytes *ids = rt_arena_zero(&open->arena, count + 1, sizeof(*ids));
    for (unsigned i = 0; i < count; i++) ids[i] = rt_arena_copy(&open->arena, forgetful[i]);
    open->forgetful = ids;
    open->forgetful_count = count;
}
