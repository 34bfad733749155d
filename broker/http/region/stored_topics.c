// Adds an unloaded topic to a tally. Its records show only entries and ledgers, so each entry
// counts as one message with the age of its ledger.
#include "broker/auth/grants.h"
#include "broker/http/region/topics.h"
#include "broker/features/replication/positions/group_state.h"
#include "broker/features/replication/replication.h"
#include "broker/storage/log/ledger_dates.h"

static struct region_stored *stored_of(struct meta_record_op *op) {
    return rt_container_of(op, struct region_stored, op);
}

static void stored_topic_end(struct region_stored *self) {
    rt_arena_fini(&self->arena);
    self->done(self);
}

static void stored_topic_fail(struct region_stored *self) {
    region_tally_loss(self->tally, broker_name_namespace(&self->name),
                      (struct region_loss){.is_unknown = true});
    stored_topic_end(self);
}

static rt_err cursor_decode(struct region_stored *self, struct proto_ml_cursor *cursor) {
    struct rt_bytes plain;
    enum proto_ml_compression compression;
    rt_err err = broker_record_decompress(self->op.data, &self->arena, &plain, &compression);
    return err ? err : proto_pb_decode(&proto_ml_cursor_message, plain, &self->arena, cursor);
}

static void gap_add(struct region_stored *self, enum broker_gap_kind kind,
                    struct rt_bytes subject) {
    region_tally_gap(self->tally, &(struct broker_gap){.kind = kind,
                                                       .space = broker_name_namespace(&self->name),
                                                       .subject = subject,
                                                       .count = 1});
}

// CURSORS

static int64_t number_of(const struct proto_ml_cursor *cursor, const char *name, int64_t absent) {
    for (size_t i = 0; i < cursor->property_count; i++) {
        if (rt_bytes_equal(cursor->properties[i].name, rt_bytes_of(name)))
            return cursor->properties[i].value;
    }
    return absent;
}

// Estimates the loss from the cursor's record. A cursor with its own ledger may be ahead of its
// record.
static struct region_loss cursor_loss_estimate(const struct region_stored *self,
                                               const struct proto_ml_cursor *cursor) {
    uint64_t now_ms = rt_machine_wall_ns(rt_loop_machine(self->context->loop)) / RT_NS_PER_MS;
    struct region_loss loss = {
        .is_unknown = self->last_entries < 0 ||
                      number_of(cursor, REPLICATION_COMPACTED_LEDGER, INT64_MIN) != INT64_MIN};
    for (size_t i = self->info.ledger_count; i-- > 0;) {
        const struct proto_ml_ledger *item = &self->info.ledgers[i];
        int64_t left = i + 1 == self->info.ledger_count ? self->last_entries : item->entries;
        if (item->ledger == cursor->mark_delete.ledger) left -= cursor->mark_delete.entry + 1;
        if (item->ledger < cursor->mark_delete.ledger || left <= 0) continue;
        uint64_t date_ms = managed_ledger_date(item);
        loss.messages += (uint64_t)left;
        loss.age_ms = date_ms && date_ms < now_ms ? now_ms - date_ms : 0;
        loss.is_estimate = true;
        loss.is_unknown |= !date_ms || cursor->cursor_ledger >= 0;
    }
    // For paged ledgers the age is unknown, since a page's summary has no dates.
    for (size_t i = 0; i < self->directory.count; i++) {
        const struct broker_page *page = &self->directory.pages[i];
        if (page->last_ledger < cursor->mark_delete.ledger) continue;
        loss.messages += page->entries;
        loss.is_estimate = loss.is_unknown = true;
    }
    return loss;
}

static bool is_replicated(struct rt_bytes name, const struct proto_ml_cursor *cursor) {
    return replication_stored_group_is_replicated(name, cursor->properties,
                                                  cursor->property_count) ||
           number_of(cursor, REPLICATION_SUBSCRIPTION_MARK, 0) == 1;
}

static bool is_replicator(struct rt_bytes name) {
    return rt_bytes_starts_with(name, RT_BYTES_LITERAL(REPLICATION_CURSOR_PREFIX));
}

static void replicator_record(struct region_stored *self, const struct proto_ml_cursor *cursor) {
    const struct region_loss loss = cursor_loss_estimate(self, cursor);
    const struct proto_ml_position left_out = {
        number_of(cursor, REPLICATION_LEFT_OUT ".ledger", -1),
        number_of(cursor, REPLICATION_LEFT_OUT ".entry", -1)};
    bool is_first = !self->has_replicator;
    self->has_replicator = true;
    if (is_first || loss.messages < self->loss.messages) self->loss = loss;
    if (is_first || broker_position_compare(cursor->mark_delete, self->slowest) < 0)
        self->slowest = cursor->mark_delete;
    if (is_first || broker_position_compare(left_out, self->left_out) > 0)
        self->left_out = left_out;
}

static void next_cursor_read(struct region_stored *self);

static void on_cursor_record_read(struct meta_record_op *op, rt_err err) {
    struct region_stored *self = stored_of(op);
    struct proto_ml_cursor cursor = {0};
    if (err == RT_ENOTFOUND) return next_cursor_read(self);
    if (err || cursor_decode(self, &cursor)) return stored_topic_fail(self);
    if (is_replicator(self->cursor)) {
        replicator_record(self, &cursor);
    } else if (!is_replicated(self->cursor, &cursor)) {
        gap_add(
            self, BROKER_GAP_SUBSCRIPTION,
            rt_bytes_of(rt_arena_print(&self->arena, "%.*s on %.*s", (int)self->cursor.size,
                                       (const char *)self->cursor.data, (int)self->name.full.size,
                                       (const char *)self->name.full.data)));
    }
    next_cursor_read(self);
}

// Adds the topic's result to the tally. A missing replicator is reported only if the topic has
// ledgers. An empty topic gets its replicators before its first message.
static void topic_add_to_tally(struct region_stored *self) {
    const struct rt_bytes space = broker_name_namespace(&self->name);
    self->loss.is_unknown |=
        self->has_replicator && broker_position_compare(self->left_out, self->slowest) > 0;
    if (self->has_replicator) region_tally_loss(self->tally, space, self->loss);
    if (self->loss.messages || self->loss.is_unknown)
        region_tally_trouble(self->tally, space, rt_arena_text(&self->arena, self->name.full),
                             "no broker has reported this topic; any use of it loads it");
    if (!self->has_replicator && (self->info.ledger_count || self->directory.count))
        gap_add(self, BROKER_GAP_TOPIC, self->name.full);
    stored_topic_end(self);
}

static void next_cursor_read(struct region_stored *self) {
    while (self->cursor_count && !self->is_canceled) {
        const struct rt_bytes encoded = self->cursors[--self->cursor_count];
        struct rt_buf name = {0};
        rt_err err = broker_name_decode(encoded, &name);
        self->cursor = rt_arena_copy(&self->arena, rt_buf_bytes(&name));
        rt_buf_fini(&name);
        if (err || !region_counts_subscription(self->cursor) ||
            (broker_cursor_is_internal(self->cursor) && !is_replicator(self->cursor)) ||
            rt_bytes_starts_with(self->cursor, RT_BYTES_LITERAL("geminga.")))
            continue;
        const char *path = rt_arena_print(&self->arena, "%s/%.*s", self->path, (int)encoded.size,
                                          (const char *)encoded.data);
        return meta_record_read(self->context->records, &self->op, rt_bytes_of(path), &self->arena,
                                NULL, on_cursor_record_read);
    }
    if (self->is_canceled) return stored_topic_fail(self);
    topic_add_to_tally(self);
}

static void on_cursors_listed(struct meta_record_op *op, rt_err err) {
    struct region_stored *self = stored_of(op);
    if (err) return err == RT_ENOTFOUND ? stored_topic_end(self) : stored_topic_fail(self);
    self->cursors = op->names;
    self->cursor_count = op->name_count;
    next_cursor_read(self);
}

static void cursors_list(struct region_stored *self) {
    if (self->is_canceled) return stored_topic_fail(self);
    meta_record_list(self->context->records, &self->op, rt_bytes_of(self->path), &self->arena, NULL,
                     on_cursors_listed);
}

// THE LOG. After a topic was closed, the end of its last ledger may be stored only in that ledger's
// metadata.

static void on_last_ledger_read(struct ledger_store_op *op, rt_err err) {
    struct region_stored *self = rt_container_of(op, struct region_stored, ledger);
    bool is_closed = !err && op->metadata->state == PROTO_LEDGER_CLOSED;
    self->last_entries = is_closed ? op->metadata->last_entry + 1 : -1;
    cursors_list(self);
}

static void on_topic_record_read(struct meta_record_op *op, rt_err err) {
    struct region_stored *self = stored_of(op);
    struct proto_ml_info *info = &self->info;
    struct broker_log_record record;
    if (err == RT_ENOTFOUND) return stored_topic_end(self);
    if (err || self->is_canceled || broker_record_decode(op->data, &self->arena, &record))
        return stored_topic_fail(self);
    *info = record.info;
    self->directory = record.directory;
    for (size_t i = 0; i < info->property_count; i++) {
        if (rt_bytes_equal(info->properties[i].key, RT_BYTES_LITERAL(BROKER_SHADOW_SOURCE)))
            return stored_topic_end(self);
    }
    if (!info->ledger_count) return cursors_list(self);
    const struct proto_ml_ledger *last = &info->ledgers[info->ledger_count - 1];
    self->last_entries = last->entries;
    if (last->entries > 0) return cursors_list(self);
    ledger_store_read(self->context->store, &self->ledger, last->ledger, &self->arena, NULL,
                      on_last_ledger_read);
}

void region_stored_start(struct region_stored *stored) {
    struct rt_buf path = {0};
    rt_buf_print(&path, "/managed-ledgers/");
    broker_name_to_managed_ledger(&stored->name, &path);
    stored->path = rt_arena_text(&stored->arena, rt_buf_bytes(&path));
    rt_buf_fini(&path);
    meta_record_read(stored->context->records, &stored->op, rt_bytes_of(stored->path),
                     &stored->arena, NULL, on_topic_record_read);
}

void region_stored_cancel(struct region_stored *stored) {
    stored->is_canceled = true;
    meta_record_cancel(&stored->op);
    ledger_store_cancel(&stored->ledger);
}
