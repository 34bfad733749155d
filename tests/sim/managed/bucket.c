#include "tests/sim/managed/bucket.h"

#include <criterion/criterion.h>
#include <string.h>

static struct bucket *the;

static const struct proto_ml_property place[] = {
    {RT_BYTES_LITERAL("bucket"), RT_BYTES_LITERAL("archive")}};

static struct bucket_object *object_of(const struct proto_ml_ledger *ledger) {
    const struct proto_ml_offload *offload = &ledger->offload;
    cr_assert_eq(offload->driver.property_count, 1);
    cr_assert(rt_bytes_equal(offload->driver.properties[0].value, place[0].value));
    for (unsigned i = 0; i < the->count; i++) {
        struct bucket_object *object = &the->objects[i];
        if (object->ledger == ledger->ledger && object->uuid == offload->uid_lsb) return object;
    }
    return NULL;
}

// OPENING

struct bucket_ledger {
    struct managed_source source;
    struct bucket_object *object;
    struct managed_source_open *open;
    struct rt_task task;
    struct ledger_read *read;
    ledger_read_done_fn *done;
    bool is_hanging;
};

static void open_run(struct rt_task *task) {
    struct bucket_ledger *self = rt_container_of(task, struct bucket_ledger, task);
    struct managed_source_open *open = self->open;
    rt_err err = self->is_hanging ? RT_ECANCELED : the->refusal;
    if (!err && (!self->object || !self->object->exists)) err = RT_ENOTFOUND;
    open->source = err ? NULL : &self->source;
    if (err) rt_free(self);
    open->done(open, err);
}

static void object_open(struct managed_source_open *open) {
    struct bucket_ledger *self = RT_NEW(struct bucket_ledger);
    self->source.kind = &bucket_source;
    self->object = object_of(open->ledger);
    self->open = open;
    the->opened++;
    rt_task_init(&self->task, open_run, "bucket.open");
    self->is_hanging = the->hangs;
    open->pending = self->is_hanging ? self : NULL;
    if (!self->is_hanging) rt_defer(open->context->loop, &self->task);
}

static void open_cancel(struct managed_source_open *open) {
    struct bucket_ledger *self = open->pending;
    open->pending = NULL;
    if (self) rt_defer(open->context->loop, &self->task);
}

static void object_release(struct managed_source *source) {
    rt_free(rt_container_of(source, struct bucket_ledger, source));
}

// READING

static void read_run(struct rt_task *task) {
    struct bucket_ledger *self = rt_container_of(task, struct bucket_ledger, task);
    struct ledger_read *read = self->read;
    const struct bucket_object *object = self->object;
    if (the->refusal) return self->done(read, the->refusal);
    size_t left = object->count - (size_t)read->first;
    read->count = read->count_max < left ? read->count_max : (unsigned)left;
    read->entries = rt_alloc_zero(read->count, sizeof(*read->entries));
    for (unsigned i = 0; i < read->count; i++) {
        int64_t entry = read->first + i;
        struct rt_bytes bytes = rt_buf_bytes(&object->entries[entry]);
        read->entries[i] = (struct ledger_entry){
            .entry = entry,
            .payload = rt_slice_copy(rt_loop_slabs(rt_loop_current()), NULL, bytes)};
    }
    self->done(read, RT_OK);
}

static void object_read(struct managed_source *source, struct ledger_read *read,
                        ledger_read_done_fn *done) {
    struct bucket_ledger *self = rt_container_of(source, struct bucket_ledger, source);
    self->read = read;
    self->done = done;
    rt_task_init(&self->task, read_run, "bucket.read");
    rt_defer(rt_loop_current(), &self->task);
}

// DELETING

struct bucket_erase {
    struct rt_task task;
    struct managed_source_erase *erase;
};

static void erase_run(struct rt_task *task) {
    struct bucket_erase *self = rt_container_of(task, struct bucket_erase, task);
    struct managed_source_erase *erase = self->erase;
    struct bucket_object *object = object_of(erase->ledger);
    bool fails = the->erase_failures > 0;
    rt_free(self);
    the->erased++;
    the->erase_failures -= fails;
    if (object && !fails) object->exists = false;
    erase->done(erase, fails ? RT_EUNREACHABLE : RT_OK);
}

static void object_erase(struct managed_source_erase *erase) {
    struct bucket_erase *self = RT_NEW(struct bucket_erase);
    self->erase = erase;
    rt_task_init(&self->task, erase_run, "bucket.erase");
    rt_defer(erase->context->loop, &self->task);
}

const struct managed_source_kind bucket_source = {.driver = "memory",
                                                  .open = object_open,
                                                  .read = object_read,
                                                  .release = object_release,
                                                  .cancel_open = open_cancel,
                                                  .erase = object_erase};

// OFFLOADING: the record names the attempt before the upload, and says that it is complete after.

static struct proto_ml_ledger *first_here(struct managed_draft *draft) {
    for (size_t i = 0; i + 1 < draft->next.ledger_count; i++) {
        if (!draft->ledgers[i].offload.complete) return &draft->ledgers[i];
    }
    cr_assert_fail("all closed ledgers have been offloaded");
    return NULL;
}

static bool attempt_begin(struct managed_op *op, struct managed_draft *draft) {
    struct proto_ml_ledger *ledger = first_here(draft);
    (void)op;
    ledger->has_offload = true;
    ledger->offload = (struct proto_ml_offload){
        .uid_lsb = the->count + 1,
        .has_uid_lsb = true,
        .has_uid_msb = true,
        .driver = {RT_BYTES_LITERAL("Memory"), place, 1},
        .has_driver = true,
    };
    return true;
}

static bool attempt_complete(struct managed_op *op, struct managed_draft *draft) {
    struct proto_ml_offload *offload = &first_here(draft)->offload;
    (void)op;
    offload->complete = offload->has_complete = offload->has_time_ms = true;
    offload->time_ms =
        (int64_t)(rt_machine_wall_ns(rt_loop_machine(rt_loop_current())) / RT_NS_PER_MS);
    return true;
}

static void upload(const struct storage_ledger *from, int64_t ledger) {
    struct bucket_object *object = &the->objects[the->count++];
    cr_assert_leq(the->count, BUCKET_LEDGERS);
    *object = (struct bucket_object){.ledger = ledger, .uuid = the->count, .exists = true};
    object->count = (size_t)from->last + 1;
    object->entries = rt_alloc_zero(object->count, sizeof(*object->entries));
    for (size_t i = 0; i < object->count; i++)
        rt_buf_append(&object->entries[i], rt_buf_bytes(&from->entries[i]));
}

rt_err bucket_offload(struct bucket *bucket, struct user *user) {
    const struct proto_ml_info *info = managed_ledger_info(user->ledger);
    size_t at = 0;
    while (info->ledgers[at].offload.complete) at++;
    int64_t id = info->ledgers[at].ledger;
    rt_err err = user_change(user, attempt_begin);
    if (err) return err;
    cr_assert_eq(bucket, the);
    upload(&user->storage.ledgers[id], id);
    return user_change(user, attempt_complete);
}

void bucket_init(struct bucket *bucket, struct user *user) {
    static const struct managed_source_kind *const sources[] = {&managed_bookies, &bucket_source,
                                                                NULL};
    *bucket = (struct bucket){0};
    the = bucket;
    user->context.sources = sources;
}

void bucket_fini(struct bucket *bucket) {
    for (unsigned i = 0; i < bucket->count; i++) {
        struct bucket_object *object = &bucket->objects[i];
        for (size_t j = 0; j < object->count; j++) rt_buf_fini(&object->entries[j]);
        rt_free(object->entries);
    }
}
