#include "broker/storage/log/source.h"

#include <string.h>

#include "broker/storage/log/managed.h"

// THE BOOKIES

struct bk_source {
    struct managed_source source;
    struct ledger *ledger;
};

struct bk_opening {
    struct ledger_open open;
    struct managed_source_open *op;
};

static struct bk_source *bk_of(const struct managed_source *source) {
    return rt_container_of(source, struct bk_source, source);
}

struct managed_source *managed_bookies_source(struct ledger *ledger) {
    struct bk_source *self = RT_NEW(struct bk_source);
    self->source.kind = &managed_bookies;
    self->ledger = ledger;
    return &self->source;
}

static void on_ledger_opened(struct ledger_open *ledger_open, rt_err err) {
    struct bk_opening *self = rt_container_of(ledger_open, struct bk_opening, open);
    struct managed_source_open *open = self->op;
    open->source = err ? NULL : managed_bookies_source(ledger_open->ledger);
    rt_free(self);
    open->done(open, err);
}

static void bk_open(struct managed_source_open *open) {
    struct bk_opening *self = RT_NEW(struct bk_opening);
    self->op = open;
    ledger_open(open->context->ledgers, &self->open, open->ledger->ledger, open->password,
                open->follows ? LEDGER_FOLLOW : LEDGER_RECOVER, on_ledger_opened);
}

static void bk_read(struct managed_source *source, struct ledger_read *read,
                    ledger_read_done_fn *done) {
    ledger_read(bk_of(source)->ledger, read, done);
}

static bool bk_is_closed(const struct managed_source *source) {
    return ledger_metadata(bk_of(source)->ledger)->state == PROTO_LEDGER_CLOSED;
}

static void bk_release(struct managed_source *source) {
    ledger_free(bk_of(source)->ledger);
    rt_free(bk_of(source));
}

struct bk_erase {
    struct ledger_op op;
    struct managed_source_erase *erase;
};

static void on_ledger_erased(struct ledger_op *op, rt_err err) {
    struct bk_erase *self = rt_container_of(op, struct bk_erase, op);
    struct managed_source_erase *erase = self->erase;
    rt_free(self);
    erase->done(erase, err);
}

static void bk_erase(struct managed_source_erase *erase) {
    struct bk_erase *self = RT_NEW(struct bk_erase);
    self->erase = erase;
    ledger_delete(erase->context->ledgers, &self->op, erase->ledger->ledger, on_ledger_erased);
}

const struct managed_source_kind managed_bookies = {.open = bk_open,
                                                    .read = bk_read,
                                                    .is_closed = bk_is_closed,
                                                    .release = bk_release,
                                                    .erase = bk_erase};

// THE TABLE

const struct managed_source_kind *const managed_sources[] = {&managed_bookies, NULL};

const struct managed_source_kind *managed_source_tiered(const struct managed_context *context,
                                                        const struct proto_ml_ledger *ledger) {
    const struct managed_source_kind *const *row =
        context->sources ? context->sources : managed_sources;
    struct rt_bytes name = ledger->offload.driver.name;
    if (!ledger->has_offload) return NULL;
    for (; *row; row++) {
        const char *driver = (*row)->driver;
        if (driver && rt_bytes_of(driver).size == name.size &&
            strncasecmp(driver, (const char *)name.data, name.size) == 0)
            return *row;
    }
    return NULL;
}

const struct managed_source_kind *managed_source_next(const struct managed_context *context,
                                                      const struct proto_ml_ledger *ledger,
                                                      const struct managed_source_kind *tried,
                                                      bool prefers_bookies) {
    const struct managed_source_kind *tiered =
        ledger->offload.complete ? managed_source_tiered(context, ledger) : NULL;
    bool is_bookies_first = !tiered || (prefers_bookies && !ledger->offload.bookkeeper_deleted);
    if (tried) return tried == &managed_bookies ? tiered : &managed_bookies;
    return is_bookies_first ? &managed_bookies : tiered;
}

struct proto_ml_ledger managed_source_copy(struct rt_arena *arena,
                                           const struct proto_ml_ledger *from) {
    struct proto_ml_ledger copy = {.ledger = from->ledger, .has_offload = from->has_offload};
    if (!from->has_offload) return copy;
    struct proto_ml_offload_driver *driver = &copy.offload.driver;
    copy.offload = from->offload;
    copy.offload.segments = NULL;
    copy.offload.segment_count = 0;
    struct proto_ml_property *properties =
        rt_arena_zero(arena, driver->property_count + 1, sizeof(*properties));
    for (size_t i = 0; i < driver->property_count; i++) {
        properties[i].key = rt_arena_copy(arena, driver->properties[i].key);
        properties[i].value = rt_arena_copy(arena, driver->properties[i].value);
    }
    driver->name = rt_arena_copy(arena, driver->name);
    driver->properties = properties;
    return copy;
}
