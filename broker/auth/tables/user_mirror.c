#include "broker/auth/tables/user_mirror.h"

#include "broker/auth/tables/tables_private.h"
#include "runtime/log.h"
#include "runtime/text/hex.h"

enum { DIGITS = 3, REQUEST_BUCKETS_MAX = 128, ANSWER_BYTES_GOAL = 128 << 10 };
enum { INTERVAL_MS = 500, REFUSED_INTERVAL_MS = 10000, FAILURES_PER_WARNING = 60 };

static const struct bucket *bucket_of(const struct tables_copy *copy, unsigned number) {
    const struct broker_table *table = tables_lookup(copy, BROKER_TABLE_USERS, RT_BYTES("", 0));
    return table ? table->buckets[number] : NULL;
}

static uint64_t digest_of(const struct bucket *bucket) {
    return bucket ? bucket->digest : 0;
}

// THE BROKER

// Serializes a bucket. A damaged bucket is written as an empty record, which parses as damaged too.
static void bucket_write(struct rt_writer *w, unsigned number, const struct bucket *bucket) {
    struct rt_buf record = {0};
    for (size_t i = 0; bucket && i < bucket->count; i++)
        bucket_print_entry(bucket->entries[i].entry.key, bucket->entries[i].entry.text, &record);
    if (!bucket || !bucket->is_damaged) bucket_print_end(&record);
    rt_write_be16(w, (uint16_t)number);
    rt_write_be64(w, digest_of(bucket));
    rt_write_varint(w, record.size);
    rt_write_bytes(w, rt_buf_bytes(&record));
    rt_buf_fini(&record);
}

rt_err broker_user_mirror_serve(const struct broker_tables *tables, struct rt_bytes request,
                                struct rt_buf *answer) {
    const struct tables_copy *copy = tables_own_loop(tables)->copy;
    struct rt_writer w = rt_writer_into(answer);
    if (!copy) return RT_EUNREACHABLE;
    for (unsigned number = 0; !request.size && number < BUCKETS_OF_USERS; number++)
        rt_write_be64(&w, digest_of(bucket_of(copy, number)));
    for (; request.size && answer->size < ANSWER_BYTES_GOAL;
         request = rt_bytes_skip(request, DIGITS)) {
        uint64_t number = 0;
        if (request.size < DIGITS ||
            !rt_hex_read_lower((const char *)request.data, DIGITS, &number) ||
            number >= BUCKETS_OF_USERS)
            return RT_EINVAL;
        bucket_write(&w, (unsigned)number, bucket_of(copy, (unsigned)number));
    }
    return RT_OK;
}

// THE MIRROR. A round asks for the digests, then for the buckets that differ, and publishes them.

static void query_send(struct rt_timer *timer) {
    struct broker_user_mirror *self = rt_container_of(timer, struct broker_user_mirror, timer);
    char request[DIGITS * REQUEST_BUCKETS_MAX + 1] = "";
    if (self->wanted.size)
        memcpy(request, self->wanted.data,
               self->wanted.size < sizeof(request) ? self->wanted.size : sizeof(request) - 1);
    self->is_asking = true;
    self->ask(self, request);
}

static rt_err digests_compare(struct broker_user_mirror *self, struct rt_bytes answer) {
    struct rt_reader r = rt_reader_over(answer);
    if (answer.size != BUCKETS_OF_USERS * sizeof(uint64_t)) return RT_EPROTO;
    for (unsigned number = 0; number < BUCKETS_OF_USERS; number++) {
        if (rt_read_be64(&r) != digest_of(bucket_of(tables_latest(self->tables), number)))
            rt_buf_print(&self->wanted, "%0*x", DIGITS, number);
    }
    return RT_OK;
}

static rt_err buckets_apply(struct broker_user_mirror *self, struct rt_bytes answer) {
    struct rt_reader r = rt_reader_over(answer);
    size_t taken = 0;
    do {
        const unsigned number = rt_read_be16(&r);
        const uint64_t digest = rt_read_be64(&r);
        const struct rt_bytes record = rt_read_bytes(&r, rt_read_varint(&r));
        taken += DIGITS;
        if (rt_reader_failed(&r) || number >= BUCKETS_OF_USERS || taken > self->wanted.size)
            return RT_EPROTO;
        struct bucket *bucket = bucket_parse(BROKER_TABLE_USERS, number,
                                             self->tables->forms[BROKER_TABLE_USERS], record, NULL);
        bucket->digest = digest;
        tables_put_bucket(self->tables, BROKER_TABLE_USERS, RT_BYTES("", 0), "", number, bucket);
    } while (rt_reader_left(&r));
    self->wanted.size -= taken;
    memmove(self->wanted.data, self->wanted.data + taken, self->wanted.size);
    return RT_OK;
}

static void stop_finish(struct broker_user_mirror *self) {
    rt_timer_cancel(&self->timer);
    rt_buf_fini(&self->wanted);
    rt_defer(self->timer.loop, self->stopped);
}

static void on_tables_published(struct rt_task *task) {
    struct broker_user_mirror *self = rt_container_of(task, struct broker_user_mirror, published);
    if (self->stopped) return stop_finish(self);
    rt_timer_after(&self->timer,
                   (self->failures ? REFUSED_INTERVAL_MS : INTERVAL_MS) * RT_NS_PER_MS);
}

void broker_user_mirror_answer(struct broker_user_mirror *self, rt_err err, const char *why,
                               struct rt_bytes answer) {
    self->is_asking = false;
    if (self->stopped) return stop_finish(self);
    if (!err && (err = (self->wanted.size ? buckets_apply : digests_compare)(self, answer)))
        why = "the answer is not understood";
    self->failures = err ? self->failures + 1 : 0;
    if (self->failures % FAILURES_PER_WARNING == (err == RT_EACCESS ? 1 : 4))
        rt_log_warn("auth", "the brokers have not given their users why=\"%s\"", why);
    if (err) rt_buf_clear(&self->wanted);
    if (err && err != RT_EACCESS) return rt_timer_after(&self->timer, INTERVAL_MS * RT_NS_PER_MS);
    if (self->wanted.size) return query_send(&self->timer);
    tables_publish(self->tables, &self->published);
}

void broker_user_mirror_start(struct broker_user_mirror *self, struct broker_tables *tables) {
    self->tables = tables;
    rt_task_init(&self->published, on_tables_published, "tables.user_mirror");
    rt_timer_init(&self->timer, tables->loops[0].loop, query_send, "tables.user_mirror");
    rt_timer_after(&self->timer, 0);
}

// If neither a request nor the timer is pending, the mirror is publishing, and stops after that.
void broker_user_mirror_stop(struct broker_user_mirror *self, struct rt_task *stopped) {
    self->stopped = stopped;
    if (!self->tables) return rt_defer(rt_loop_current(), stopped);
    if (self->is_asking) return self->cancel(self);
    if (rt_timer_is_armed(&self->timer)) stop_finish(self);
}
