// Copies an archived ledger to bookies: asks them for their free disk space, names them in the
// metadata, writes the entries in rounds, and makes them the ensemble.
#include "bookie/client/archive.h"
#include "bookie/client/ledger_internal.h"

enum { ROUND_ENTRIES = 4096, ROUND_BYTES = 1 << 20 };

struct fill_add {
    struct bookies_op op;
    struct ledger_filling *filling;
    const struct ledger_entry *entry;
    unsigned slot;
};

struct ledger_filling {
    struct ledger_fill *fill;  // NULL: it was abandoned
    struct ledger_client *client;
    struct ledger *ledger;
    struct rt_arena arena;
    struct ledger_store_op op;
    bool is_at_store;
    struct proto_ledger_metadata named;  // as written, with the new bookies in the last segment
    struct ledger_shape shape;
    const struct rt_bytes *bookies;
    struct ledger_read read;
    struct fill_add *adds;
    unsigned unanswered;
    rt_err err;        // of an add, or of a request for room
    int64_t room;      // the least of the bookies
    unsigned fullest;  // the slot with that room
    int64_t next;      // the first entry of the next round
    struct rt_timer pause;
};

static void filling_end(struct ledger_filling *self, rt_err err) {
    struct ledger_fill *fill = self->fill;
    struct ledger_client *client = self->client;
    if (self->ledger) ledger_free(self->ledger);
    rt_arena_fini(&self->arena);
    rt_free(self);
    if (fill) fill->done(fill, err);
    ledger_client_drop(client);
}

// Ends the fill and returns true after an error, or if it was abandoned. RT_ENOTFOUND counts as
// success: the ledger was deleted.
static bool end_if_failed(struct ledger_filling *self, rt_err err, const char *step) {
    self->is_at_store = false;
    if (self->fill && !err) return false;
    if (self->fill) rt_why_write(&self->fill->why, "%s: %s", step, rt_err_text(err));
    filling_end(self, err == RT_ENOTFOUND ? RT_OK : err);
    return true;
}

static void metadata_write(struct ledger_filling *self, ledger_store_done_fn *done) {
    self->is_at_store = true;
    ledger_store_write(self->client->options.store, &self->op, self->ledger->id, &self->named,
                       self->op.version, done);
}

// THE END

static void on_final_ensemble_written(struct ledger_store_op *op, rt_err err) {
    struct ledger_filling *self = rt_container_of(op, struct ledger_filling, op);
    if (!end_if_failed(self, err, "writing its metadata")) filling_end(self, RT_OK);
}

static void ensemble_write(struct ledger_filling *self) {
    ledger_metadata_put(&self->named, &self->arena, 0, self->bookies);
    ledger_custom_set(&self->named, LEDGER_ARCHIVE_KEY, NULL, &self->arena);
    metadata_write(self, on_final_ensemble_written);
}

// THE ENTRIES

static void add_send(struct fill_add *add);

static void copy_round_end(struct ledger_filling *self) {
    const struct ledger_entry last = self->read.entries[self->read.count - 1];
    ledger_read_fini(&self->read);
    rt_free(self->adds);
    if (end_if_failed(self, self->err, "writing to a bookie")) return;
    size_t bytes = (size_t)(last.length - self->fill->bytes);
    self->fill->bytes = last.length;
    self->next = last.entry + 1;
    rt_timer_after(&self->pause, self->fill->pause_ns(self->fill, bytes));
}

static void add_end(struct ledger_filling *self, enum bookies_result result) {
    if (result) self->err = ledger_err_of(result) == RT_ENOTFOUND ? RT_EIO : ledger_err_of(result);
    if (!--self->unanswered) copy_round_end(self);
}

static void on_bookie_has_room(struct bookies_op *op, enum bookies_result result,
                               const struct bookies_answer *answer) {
    struct fill_add *add = rt_container_of(op, struct fill_add, op);
    (void)answer;
    if (result || !add->filling->fill) return add_end(add->filling, result);
    add_send(add);
}

static void on_entry_added(struct bookies_op *op, enum bookies_result result,
                           const struct bookies_answer *answer) {
    struct fill_add *add = rt_container_of(op, struct fill_add, op);
    struct ledger_filling *self = add->filling;
    (void)answer;
    if (result != BOOKIES_FULL || !self->fill) return add_end(self, result);
    bookies_await_room(self->client->options.bookies, op, self->bookies[add->slot],
                       on_bookie_has_room);
}

// Sends the entry as a recovery add, since a bookie may have fenced the ledger after an earlier
// fill.
static void add_send(struct fill_add *add) {
    const struct ledger_filling *self = add->filling;
    const struct ledger *ledger = self->ledger;
    const struct rt_bytes payload = rt_slice_bytes(add->entry->payload);
    const struct proto_entry entry = {.ledger = ledger->id,
                                      .entry = add->entry->entry,
                                      .lac = self->read.first - 1,
                                      .length = add->entry->length};
    uint8_t head[PROTO_ENTRY_HEAD + PROTO_ENTRY_DIGEST_MAX];
    size_t head_size = proto_entry_head_encode(&ledger->keys, &entry, &payload, 1, head);
    const struct bookies_request request = {.kind = PROTO_BK_ADD,
                                            .flags = PROTO_BK_RECOVERY,
                                            .ledger = ledger->id,
                                            .entry = entry.entry,
                                            .key = ledger->keys.master,
                                            .head = RT_BYTES(head, head_size),
                                            .parts = &add->entry->payload,
                                            .part_count = 1};
    bookies_send(self->client->options.bookies, &add->op, self->bookies[add->slot], &request,
                 on_entry_added);
}

static void on_round_entries_read(struct ledger_read *read, rt_err err) {
    struct ledger_filling *self = rt_container_of(read, struct ledger_filling, read);
    if (err || !self->fill) ledger_read_fini(read);
    if (err && self->fill) self->fill->is_unread = err == RT_EUNREACHABLE;
    // Reports every read error as RT_EUNREACHABLE: only the metadata can say that the ledger is
    // gone, and the next fill reads them.
    if (end_if_failed(self, err ? RT_EUNREACHABLE : RT_OK, "reading the backup")) return;
    self->unanswered = read->count * self->shape.write_quorum;
    struct fill_add *add = self->adds = rt_alloc_zero(self->unanswered, sizeof(*add));
    for (unsigned i = 0; i < read->count; i++) {
        const struct ledger_entry *entry = &read->entries[i];
        for (uint64_t set = ledger_write_set(&self->shape, entry->entry); set; set &= set - 1) {
            *add =
                (struct fill_add){.filling = self, .entry = entry, .slot = ledger_slot_lowest(set)};
            add_send(add++);
        }
    }
}

static void copy_round_begin(struct rt_timer *timer) {
    struct ledger_filling *self = rt_container_of(timer, struct ledger_filling, pause);
    if (!self->fill) return filling_end(self, RT_ECANCELED);
    if (self->next > self->named.last_entry) return ensemble_write(self);
    self->read = (struct ledger_read){
        .first = self->next, .count_max = ROUND_ENTRIES, .size_max = ROUND_BYTES};
    ledger_read(self->ledger, &self->read, on_round_entries_read);
}

// THE BEGINNING

static void on_chosen_bookies_stored(struct ledger_store_op *op, rt_err err) {
    struct ledger_filling *self = rt_container_of(op, struct ledger_filling, op);
    if (!end_if_failed(self, err, "writing its metadata")) copy_round_begin(&self->pause);
}

static void free_space_check(struct ledger_filling *self) {
    struct ledger_fill *fill = self->fill;
    rt_free(self->adds);
    if (end_if_failed(self, self->err, "asking a bookie for its free space")) return;
    if (self->room < self->named.length + (int64_t)fill->booked(fill)) {
        const struct rt_bytes bookie = self->bookies[self->fullest];
        return filling_end(
            self,
            rt_why_set(&fill->why, RT_ENOSPACE, "the disks of bookie %.*s would be over %u %% full",
                       (int)bookie.size, (const char *)bookie.data, fill->disk_percent));
    }
    fill->length = self->named.length;
    metadata_write(self, on_chosen_bookies_stored);
}

// Handles a bookie's reply about its disk space. A bookie that may have lost data reports no disk
// space, and counts as unreachable.
static void on_free_space_reply(struct bookies_op *op, enum bookies_result result,
                                const struct bookies_answer *answer) {
    const struct fill_add *ask = rt_container_of(op, struct fill_add, op);
    struct ledger_filling *self = ask->filling;
    if (result || answer->total_bytes <= 0 || answer->free_bytes < 0) {
        self->err = RT_EUNREACHABLE;
    } else if (self->fill) {
        int64_t room =
            answer->free_bytes - answer->total_bytes / 100 * (100 - self->fill->disk_percent);
        if (room < self->room) self->fullest = ask->slot;
        if (room < self->room) self->room = room;
    }
    if (!--self->unanswered) free_space_check(self);
}

static void free_space_query(struct ledger_filling *self) {
    const struct bookies_request request = {.kind = PROTO_BK_BOOKIE_INFO};
    self->room = INT64_MAX;
    self->unanswered = self->shape.ensemble_size;
    self->adds = rt_alloc_zero(self->unanswered, sizeof(*self->adds));
    for (unsigned slot = 0; slot < self->shape.ensemble_size; slot++) {
        self->adds[slot] = (struct fill_add){.filling = self, .slot = slot};
        bookies_send(self->client->options.bookies, &self->adds[slot].op, self->bookies[slot],
                     &request, on_free_space_reply);
    }
}

static bool bookies_choose(struct ledger_filling *self) {
    struct proto_ledger_metadata *named = &self->named;
    struct ledger_fill *fill = self->fill;
    struct rt_bytes chosen[LEDGER_ENSEMBLE_MAX];
    if (ledger_shape_check(&fill->shape, &fill->why)) return false;
    named->ensemble_size = fill->shape.ensemble_size;
    named->write_quorum = fill->shape.write_quorum;
    named->ack_quorum = fill->shape.ack_quorum;
    if (!ledger_ensemble_choose(self->client, named, fill->preference(ledger_archive_note(named)),
                                chosen, &fill->why))
        return false;
    self->shape = ledger_shape_of(named);
    ledger_archive_placeholders_put(named, &self->arena);
    ledger_metadata_put(named, &self->arena, named->last_entry + 1, chosen);
    self->bookies = named->segments[named->segment_count - 1].bookies;
    return true;
}

static void on_metadata_read(struct ledger_store_op *op, rt_err err) {
    struct ledger_filling *self = rt_container_of(op, struct ledger_filling, op);
    const struct ledger_client_options *options = &self->client->options;
    if (end_if_failed(self, err, "reading its metadata")) return;
    if (!ledger_is_archived(op->metadata)) return filling_end(self, RT_OK);
    bool is_ready = bookie_registry_is_ready(options->registry) &&
                    (!options->topology || options->topology->is_ready(options->topology));
    if (end_if_failed(self, is_ready ? RT_OK : RT_EAGAIN, "listing the bookies")) return;
    self->named = *op->metadata;
    self->ledger = ledger_new(self->client, self->fill->ledger);
    ledger_set_metadata(self->ledger, op->metadata, op->version);
    proto_ledger_keys_of(&self->ledger->keys, op->metadata);
    if (!bookies_choose(self)) return filling_end(self, RT_EUNREACHABLE);
    if (self->named.last_entry < 0) return ensemble_write(self);
    free_space_query(self);
}

void ledger_fill_start(struct ledger_client *client, struct ledger_fill *fill) {
    struct ledger_filling *self = fill->state = RT_NEW(struct ledger_filling);
    *self = (struct ledger_filling){.fill = fill, .client = client, .is_at_store = true};
    rt_timer_init(&self->pause, client->loop, copy_round_begin, "ledger fill");
    fill->bytes = fill->length = 0;
    fill->is_unread = false;
    ledger_client_hold(client);
    ledger_store_read(client->options.store, &self->op, fill->ledger, &self->arena, NULL,
                      on_metadata_read);
}

// Removes the ledger from the client's list at once, because the client may be closed before the
// last request has ended.
void ledger_fill_abandon(struct ledger_fill *fill) {
    fill->state->fill = NULL;
    if (fill->state->ledger) rt_list_remove(&fill->state->ledger->link);
    if (rt_timer_is_armed(&fill->state->pause)) rt_timer_after(&fill->state->pause, 0);
    if (fill->state->is_at_store) ledger_store_cancel(&fill->state->op);
}
