// Shadow topics (docs/pulsar.md) have no ledgers of their own: they read those of a source
// topic. The list of ledgers follows the source topic's record. How many entries the last ledger
// has is known from its bookies and from the cursors when the topic is opened, and after that from
// the positions that the source topic's broker sends.
#include <string.h>

#include "broker/names/topic.h"
#include "broker/storage/log/pages/internal.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

static const char records_path[] = "/managed-ledgers/";

struct managed_shadow {
    struct managed_ledger *owner;
    struct rt_buf path;  // of the source topic's record; empty: the source has no valid name
    char *name;          // of its managed ledger
    const struct managed_info *source;  // that record; NULL: it does not exist
    const struct managed_info *coming;  // its next version, while the tables are read
    struct rt_list adds;                // struct managed_add, in their order
    struct meta_record_op record;
    struct rt_arena arena;
    struct meta_client_watch watch;
    struct rt_timer retry;
    struct ledger_open last;  // finds the end of the last ledger while the topic is opened
    bool is_reading, reads_again, is_opening_last, is_ending;
    bool has_read_mirror;
    bool has_looked;  // the record was read again for the first of `adds`
    void (*known)(struct managed_ledger *ledger, rt_err err);  // NULL: the topic is open
};

const struct proto_ml_info *managed_ledger_stored(const struct managed_ledger *ledger) {
    static const struct proto_ml_info none;
    if (!ledger->shadow) return &ledger->info->info;
    return ledger->shadow->source ? &ledger->shadow->source->info : &none;
}

const struct broker_directory *managed_ledger_directory(const struct managed_ledger *ledger) {
    static const struct broker_directory none;
    if (!ledger->shadow) return &ledger->info->directory;
    return ledger->shadow->source ? &ledger->shadow->source->directory : &none;
}

const char *managed_ledger_stored_name(const struct managed_ledger *ledger) {
    return ledger->shadow ? ledger->shadow->name : ledger->name;
}

bool managed_ledger_is_shadow(const struct managed_ledger *ledger) {
    return ledger && ledger->shadow;
}

// THE LIST OF LEDGERS

static bool source_has_ledger(const struct managed_ledger *ledger, int64_t id) {
    const struct broker_page *page = managed_ledger_page(ledger, id);
    if (page) return managed_page_line(ledger, page, id);
    return managed_ledger_row(ledger, id);
}

static const struct broker_ledger_span *span_last(const struct broker_ledger_list *list) {
    return list->count ? broker_ledger_list_at(list, list->count - 1) : NULL;
}

// Grows the last ledger to `entries`. A smaller count is outdated, and ignored.
static void last_ledger_grow(struct broker_ledger_list *list, int64_t ledger, int64_t entries) {
    const struct broker_ledger_span *last = span_last(list);
    if (last && last->ledger == ledger && entries > (int64_t)last->entries)
        broker_ledger_list_grow(list, (uint64_t)entries - last->entries);
}

// Called when the source's broker has confirmed an entry at this position. If that is past the
// recorded end of the second to last ledger, the last one is a mirror (managed_mirror.c).
void managed_shadow_note_confirmed_entry(struct managed_ledger *ledger,
                                         struct proto_ml_position position) {
    struct broker_ledger_list *list = &ledger->ledger_list;
    const struct proto_ml_info *info = managed_ledger_stored(ledger);
    if (list->count > 1 && managed_info_may_end_in_mirror(info)) {
        const struct broker_ledger_span *former = broker_ledger_list_at(list, list->count - 2);
        if (former->ledger == position.ledger && position.entry >= (int64_t)former->entries)
            broker_ledger_list_drop_empty(list);
    }
    if (position.entry < INT64_MAX) last_ledger_grow(list, position.ledger, position.entry + 1);
}

static void ledger_list_sync_with_source(struct managed_shadow *self) {
    const struct proto_ml_info *info = managed_ledger_stored(self->owner);
    struct broker_ledger_list *list = &self->owner->ledger_list;
    managed_trimmed_remove(self->owner);
    const struct broker_ledger_span *last = span_last(list);
    if (last && !source_has_ledger(self->owner, last->ledger)) {
        self->has_read_mirror |= last->entries && !self->known;
        broker_ledger_list_drop_empty(list);
    }
    managed_pages_list(self->owner, managed_ledger_directory(self->owner));
    for (size_t i = 0; i < info->ledger_count; i++) {
        const struct proto_ml_ledger *item = &info->ledgers[i];
        last = span_last(list);
        if (!last || item->ledger > last->ledger) broker_ledger_list_append(list, item->ledger, 0);
        last_ledger_grow(list, item->ledger, item->entries);
    }
}

// OPENING

static void source_read(struct managed_shadow *self);

static void opening_end(struct managed_shadow *self, rt_err err) {
    void (*known)(struct managed_ledger *, rt_err) = self->known;
    self->known = NULL;
    if (!err && self->reads_again) source_read(self);
    known(self->owner, err);
}

static void on_last_opened(struct ledger_open *open, rt_err err) {
    struct managed_shadow *self = rt_container_of(open, struct managed_shadow, last);
    self->is_opening_last = false;
    if (!err) {
        last_ledger_grow(&self->owner->ledger_list, ledger_id(open->ledger),
                         ledger_last_confirmed(open->ledger) + 1);
        ledger_free(open->ledger);
    }
    // The source topic's broker may have deleted the ledger, because it was empty.
    opening_end(self, err == RT_ENOTFOUND ? RT_OK : err);
}

// Opens the last ledger to learn its length, since the record has the entry count only of closed
// ledgers.
static void opening_continue(struct managed_shadow *self) {
    const struct managed_ledger *ledger = self->owner;
    const struct broker_ledger_span *last = span_last(&ledger->ledger_list);
    if (!last || last->entries) return opening_end(self, RT_OK);
    self->is_opening_last = true;
    ledger_open(ledger->context->ledgers, &self->last, last->ledger,
                ledger->options.recipe.password, LEDGER_FOLLOW, on_last_opened);
}

// THE SOURCE TOPIC'S RECORD

static rt_err source_info_adopt(struct managed_shadow *self, rt_err err) {
    const struct managed_info *next = self->coming;
    self->coming = NULL;
    if (err && err != RT_ENOTFOUND) {
        managed_info_free(next);
        return err;
    }
    managed_info_free(self->source);
    self->source = next;
    if (!err || !self->known) ledger_list_sync_with_source(self);
    return err;
}

static void on_source_loaded(struct managed_ledger *ledger, rt_err err) {
    struct managed_shadow *self = ledger->shadow;
    struct managed_events *events = self->owner->options.events;
    self->is_reading = false;
    if (self->is_ending) return managed_run_later(self->owner);
    err = source_info_adopt(self, err);
    if (self->known && err == RT_ENOTFOUND)
        rt_log_warn("managed", "the source of a shadow topic does not exist topic=%s source=%.*s",
                    self->owner->name, (int)self->path.size, (const char *)self->path.data);
    // Without its source the topic is empty, but it can be opened, and so deleted.
    if (self->known && err == RT_ENOTFOUND) return opening_end(self, RT_OK);
    if (self->known) return err ? opening_end(self, err) : opening_continue(self);
    if (err && err != RT_ENOTFOUND)
        rt_log_warn("managed", "the source of a shadow topic cannot be read topic=%s err=%s",
                    self->owner->name, rt_err_name(err));
    if (err && err != RT_ENOTFOUND) return rt_timer_retry(&self->retry, RT_RETRY_NORMAL);
    if (self->reads_again) source_read(self);
    managed_run_later(self->owner);
    if (events && events->followed && !self->owner->is_closing) events->followed(events);
}

static void on_source_record_read(struct meta_record_op *op, rt_err err) {
    struct managed_shadow *self = rt_container_of(op, struct managed_shadow, record);
    struct managed_ledger *ledger = self->owner;
    if (!err) err = managed_info_decode(op->data, ledger->name, &self->coming, NULL);
    rt_arena_clear(&self->arena);
    if (err || self->is_ending || !managed_tables_lack(ledger, &self->coming->directory))
        return on_source_loaded(ledger, err);
    managed_tables_load(ledger, &self->coming->directory, on_source_loaded);
}

static void source_read(struct managed_shadow *self) {
    rt_timer_cancel(&self->retry);
    if (!self->path.size && self->known) return opening_end(self, RT_OK);
    self->reads_again = self->is_reading;
    if (self->is_reading || self->is_ending) return;
    self->is_reading = true;
    meta_record_follow(self->owner->context->records, &self->record, rt_buf_bytes(&self->path),
                       &self->arena, &self->watch, on_source_record_read);
}

static void on_source_record_changed(struct meta_client_watch *watch,
                                     const struct proto_zk_event *event) {
    struct managed_shadow *self = rt_container_of(watch, struct managed_shadow, watch);
    (void)event;  // this also happens when the session has ended
    self->reads_again = true;
    if (!self->known) source_read(self);
}

static void retry_fire(struct rt_timer *timer) {
    source_read(rt_container_of(timer, struct managed_shadow, retry));
}

// Fills `path` with the record path of the source topic. Leaves it empty if `source` is not the
// name of a persistent topic.
static void path_fill(struct rt_bytes source, struct rt_buf *path) {
    struct rt_buf full = {0};
    struct broker_name name;
    broker_name_complete(source, &full);
    if (!broker_name_parse(rt_buf_bytes(&full), &name) && name.is_persistent) {
        rt_buf_print(path, "%s", records_path);
        broker_name_to_managed_ledger(&name, path);
    }
    rt_buf_fini(&full);
}

bool managed_shadow_is_behind(const struct managed_ledger *ledger) {
    const struct managed_shadow *self = ledger->shadow;
    return self && (self->is_reading || rt_timer_is_armed(&self->retry));
}

bool managed_shadow_has_read_mirror(const struct managed_ledger *ledger) {
    return ledger->shadow && ledger->shadow->has_read_mirror;
}

bool managed_shadow_begin(struct managed_ledger *ledger,
                          void (*known)(struct managed_ledger *ledger, rt_err err)) {
    struct rt_bytes source = managed_ledger_property(ledger, BROKER_SHADOW_SOURCE);
    if (!source.size) return false;
    struct managed_shadow *self = RT_NEW(struct managed_shadow);
    *self = (struct managed_shadow){.owner = ledger, .known = known};
    path_fill(source, &self->path);
    size_t size = self->path.size ? self->path.size - strlen(records_path) : 0;
    self->name = rt_alloc_zero(size + 1, 1);
    if (size) memcpy(self->name, self->path.data + strlen(records_path), size);
    self->watch.fired = on_source_record_changed;
    rt_list_init(&self->adds);
    rt_timer_init(&self->retry, ledger->context->loop, retry_fire, "managed.shadow");
    ledger->shadow = self;
    source_read(self);
    return true;
}

// APPENDING stores nothing: the source topic has the entry. An entry is complete once its ledger is
// in the list.

void managed_shadow_adds_complete(struct managed_ledger *ledger) {
    struct managed_shadow *self = ledger->shadow;
    const struct broker_ledger_list *list = &ledger->ledger_list;
    while (!rt_list_is_empty(&self->adds)) {
        struct managed_add *add = rt_container_of(self->adds.next, struct managed_add, link);
        const struct broker_ledger_span *last = span_last(list);
        bool is_known = last && add->position.ledger <= last->ledger;
        rt_err err = ledger->lost;
        if (!err && ledger->is_closing) err = RT_ECLOSED;
        if (!err && !is_known) {
            if (managed_shadow_is_behind(ledger)) return;
            if (!self->has_looked) {
                self->has_looked = true;
                return source_read(self);
            }
            err = RT_EACCESS;  // the source never had it, or has deleted it
        }
        self->has_looked = false;
        if (!err) managed_shadow_note_confirmed_entry(ledger, add->position);
        if (!err) add->ordinal = broker_ordinal_of(list, add->position);
        rt_list_remove(&add->link);
        add->done(add, err);
    }
}

rt_err managed_ledger_append_copy(struct managed_ledger *ledger, struct managed_add *add,
                                  struct proto_ml_position position, managed_add_done_fn *done) {
    assert(ledger->shadow);
    if (ledger->lost) return ledger->lost;
    if (ledger->is_closing) return RT_ECLOSED;
    if (position.ledger < 0 || position.entry < 0 || position.entry == INT64_MAX) return RT_EINVAL;
    if (!ledger->shadow->path.size) return RT_EACCESS;
    *add = (struct managed_add){.ledger = ledger, .position = position, .done = done};
    rt_list_push_back(&ledger->shadow->adds, &add->link);
    managed_run_later(ledger);
    return RT_OK;
}

// THE END

bool managed_shadow_end(struct managed_ledger *ledger) {
    struct managed_shadow *self = ledger->shadow;
    if (!self) return true;
    if (!self->is_ending) {
        self->is_ending = true;
        rt_timer_cancel(&self->retry);
        meta_records_unwatch(ledger->context->records, &self->watch);
        if (self->is_reading) meta_record_cancel(&self->record);
        managed_tables_cancel(ledger);
    }
    managed_shadow_adds_complete(ledger);
    if (self->is_reading || self->is_opening_last) return false;
    managed_info_free(self->coming);
    managed_info_free(self->source);
    rt_buf_fini(&self->path);
    rt_free(self->name);
    rt_arena_fini(&self->arena);
    rt_free(self);
    ledger->shadow = NULL;
    return true;
}
