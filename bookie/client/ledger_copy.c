// Opens copies: reads the metadata, then creates them or takes them over with a new token.
#include "bookie/client/ledger_copy.h"

#include "bookie/client/archive.h"
#include "bookie/client/ledger_internal.h"

// Allocated in the arena of `open`.
struct opening {
    struct ledger_open *open;
    struct ledger_store_op op;
    struct ledger_update update;
    struct ledger_end end;
    uint64_t token;  // 0: the copy is to be closed
};

static void open_fail(struct ledger_open *open, rt_err err) {
    const char *reason = err == RT_EEXIST    ? "another ledger has its id"
                         : err == RT_ELOCKED ? "it is closed at another entry"
                                             : rt_err_text(err);
    ledger_open_finish(open, rt_why_set(&open->why, err, "opening the copy of ledger %lld: %s",
                                        (long long)open->id, reason));
}

static bool has_same_identity(const struct proto_ledger_metadata *stored,
                              const struct proto_ledger_metadata *wanted) {
    return stored->has_ctime == wanted->has_ctime && stored->ctime_ms == wanted->ctime_ms &&
           stored->digest == wanted->digest && rt_bytes_equal(stored->password, wanted->password);
}

// Changes the metadata to take over the copy. Drops segments that begin after the next entry to be
// written: they hold no entries of the copy, and the writer must continue on the bookies of the
// preceding segment.
static rt_err takeover_metadata_edit(struct ledger_update *update) {
    const struct opening *self = rt_container_of(update, struct opening, update);
    struct proto_ledger_metadata *next = &update->next;
    if (!has_same_identity(next, self->open->metadata)) return RT_EINVAL;
    if (next->state == PROTO_LEDGER_CLOSED) {
        bool is_ours = next->last_entry == self->end.last_entry && next->length == self->end.length;
        return is_ours ? RT_EEXIST : RT_ELOCKED;
    }
    if (next->state != PROTO_LEDGER_OPEN || !ledger_copy_token(next)) return RT_EINVAL;
    while (next->segments[next->segment_count - 1].first_entry > self->end.last_entry + 1)
        next->segment_count--;
    ledger_copy_token_set(next, self->token, &update->arena);
    if (self->token) return RT_OK;
    next->state = PROTO_LEDGER_CLOSED;
    next->last_entry = self->end.last_entry;
    next->length = self->end.length;
    return RT_OK;
}

static void on_copy_taken_over(struct ledger_update *update, rt_err err) {
    const struct opening *self = rt_container_of(update, struct opening, update);
    struct ledger_open *open = self->open;
    if (err) return open_fail(open, err == RT_EINVAL ? RT_EEXIST : err);
    proto_ledger_keys_of(&open->ledger->keys, open->ledger->metadata);
    if (open->ledger->metadata->state == PROTO_LEDGER_OPEN)
        ledger_open_writer_start(open, self->end);
    ledger_open_finish(open, RT_OK);
}

static void on_metadata_read(struct ledger_store_op *op, rt_err err) {
    struct opening *self = rt_container_of(op, struct opening, op);
    struct ledger_open *open = self->open;
    if (err == RT_ENOTFOUND && self->end.last_entry < 0) return ledger_creation_start(open);
    if (err) return open_fail(open, err);
    open->ledger = ledger_new(open->client, open->id);
    ledger_set_metadata(open->ledger, op->metadata, op->version);
    self->update =
        (struct ledger_update){.apply = takeover_metadata_edit, .done = on_copy_taken_over};
    ledger_update_start(&self->update, open->ledger);
}

// Builds a copy's metadata from the original's. The original may be archived or itself a copy. In
// an old format it has no digest type.
static struct proto_ledger_metadata metadata_build(const struct ledger_copy *copy, uint64_t token,
                                                   struct rt_arena *arena) {
    const struct proto_ledger_metadata *original = copy->original;
    struct proto_ledger_custom *custom =
        rt_arena_zero(arena, original->custom_count + 1, sizeof(*custom));
    for (size_t i = 0; i < original->custom_count; i++)
        custom[i] = (struct proto_ledger_custom){rt_arena_copy(arena, original->custom[i].key),
                                                 rt_arena_copy(arena, original->custom[i].value)};
    struct proto_ledger_metadata metadata = {
        .version = 3,
        .ensemble_size = copy->shape.ensemble_size,
        .write_quorum = copy->shape.write_quorum,
        .ack_quorum = copy->shape.ack_quorum,
        .state = token ? PROTO_LEDGER_OPEN : PROTO_LEDGER_CLOSED,
        .last_entry = -1,
        .has_password = true,
        .digest = original->has_password ? original->digest : PROTO_DIGEST_CRC32C,
        .password = rt_arena_copy(arena, original->password),
        .has_ctime = original->has_ctime,
        .ctime_ms = original->has_ctime ? original->ctime_ms : 0,
        .custom = custom,
        .custom_count = original->custom_count};
    ledger_custom_set(&metadata, LEDGER_ARCHIVE_KEY, NULL, arena);
    ledger_copy_token_set(&metadata, token, arena);
    return metadata;
}

void ledger_copy_open(struct ledger_client *client, struct ledger_open *open,
                      const struct ledger_copy *copy, ledger_open_done_fn *done) {
    const struct ledger_cut_end *end = &copy->end;
    ledger_open_init(client, open, done);
    open->id = end->id;
    open->preference = copy->preference;
    if (end->id < 0 || end->last_entry < -1 || end->last_entry == INT64_MAX || end->length < 0 ||
        (end->last_entry < 0 && end->length))
        return open_fail(open, RT_EINVAL);
    const rt_err err = ledger_shape_check(&copy->shape, &open->why);
    if (err) return ledger_open_finish(open, err);
    struct opening *self = rt_arena_zero(&open->arena, 1, sizeof(*self));
    *self = (struct opening){.open = open, .end = {end->last_entry, end->length}};
    while (!copy->closes && !self->token)
        rt_machine_entropy(rt_loop_machine(client->loop), &self->token, sizeof(self->token));
    open->metadata = rt_arena_zero(&open->arena, 1, sizeof(*open->metadata));
    *open->metadata = metadata_build(copy, self->token, &open->arena);
    ledger_store_read(client->options.store, &self->op, open->id, &open->arena, NULL,
                      on_metadata_read);
}

rt_err ledger_copy_append(struct ledger *ledger, struct ledger_add *add, int64_t entry,
                          struct rt_slice payload, ledger_add_done_fn *done) {
    if (ledger->writer && entry != ledger->writer->next_entry) return RT_EINVAL;
    return ledger_append(ledger, add, payload, done);
}
