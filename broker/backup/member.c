#include "broker/backup/member.h"

#include "bookie/client/cut.h"
#include "broker/backup/records.h"
#include "runtime/json/json.h"
#include "runtime/backoff.h"

// Ledger ends per record, so that a record stays below the 1 MiB that Apache ZooKeeper accepts.
enum { PART_ENDS = 30000 };

struct backup_member {
    struct ledger_access *access;
    char *broker;
    unsigned index, count;
    int64_t attempt, left;    // the current attempt, 0: none; the one before
    enum backup_stage stage;  // the loop is paused if and only if it is BACKUP_PAUSE
    bool is_series, is_partial;  // of the call
    int64_t series_attempt;      // the last one of a series in which the loop has paused
    int64_t since;               // as in the answer
    bool has_grown;              // likewise
    bool is_told;             // the answer for `stage` is written, or being written
    struct rt_buf ends;       // struct ledger_cut_end
    unsigned parts;           // that have been written
    struct rt_timer limit, retry;
    struct meta_client_watch watch;
    struct meta_record_op read, write;
    struct rt_arena arena;     // of the read
    struct rt_buf path, data;  // of the write
    bool is_reading, reads_again, is_writing;
    struct rt_task *closed;
};

static void end_if_idle(struct backup_member *self) {
    if (self->is_reading || self->is_writing) return;
    meta_records_unwatch(self->access->records, &self->watch);
    rt_defer(self->access->loop, self->closed);
    rt_buf_fini(&self->ends);
    rt_buf_fini(&self->path);
    rt_buf_fini(&self->data);
    rt_arena_fini(&self->arena);
    rt_free(self->broker);
    rt_free(self);
}

// ANSWERING. A write that fails is not repeated: the cut then times out.

static void answer_write(struct backup_member *self);

static void on_answer_stored(struct meta_record_op *op, rt_err err) {
    struct backup_member *self = rt_container_of(op, struct backup_member, write);
    (void)err;
    self->is_writing = false;
    if (self->closed) return end_if_idle(self);
    answer_write(self);
}

static void on_answer_overwritten(struct meta_record_op *op, rt_err err) {
    struct backup_member *self = rt_container_of(op, struct backup_member, write);
    if (err != RT_ENOTFOUND || self->closed) return on_answer_stored(op, err);
    meta_record_create_ephemeral(self->access->records, op, rt_buf_bytes(&self->path),
                                 rt_buf_bytes(&self->data), on_answer_stored);
}

// Prints the next record of ledger ends. Returns false if all ends have been written.
static bool ledger_ends_chunk_encode(struct backup_member *self) {
    const struct ledger_cut_end *ends = (const void *)self->ends.data;
    size_t count = self->ends.size / sizeof(*ends), first = (size_t)self->parts * PART_ENDS;
    struct rt_writer w = rt_writer_into(&self->data);
    if (self->stage != BACKUP_RESUME || first >= count) return false;
    rt_buf_print(&self->path, BACKUP_ENDS "%s-%u-%u", self->broker, self->index, self->parts++);
    rt_write_varint(&w, (uint64_t)self->attempt);
    for (size_t i = first; i < count && i < first + PART_ENDS; i++) {
        rt_write_varint(&w, (uint64_t)ends[i].id);
        rt_write_varint(&w, (uint64_t)(ends[i].last_entry + 1));
        rt_write_varint(&w, (uint64_t)ends[i].length);
    }
    return true;
}

static void answer_print(struct backup_member *self) {
    json_t *value =
        json_pack("{s:I, s:i, s:o, s:i, s:i, s:I, s:b}", "attempt", (json_int_t)self->attempt,
                  "stage", (int)self->stage, "broker", rt_json_text(rt_bytes_of(self->broker)),
                  "loops", (int)self->count, "parts", (int)self->parts, "since",
                  (json_int_t)self->since, "grown", self->has_grown);
    rt_buf_print(&self->path, BACKUP_ANSWERS "%s-%u", self->broker, self->index);
    rt_json_print(value, &self->data);
    json_decref(value);
    self->is_told = true;
    if (self->stage > BACKUP_PAUSE) rt_buf_fini(&self->ends);
}

static void answer_write(struct backup_member *self) {
    if (self->is_writing || self->is_told || self->stage == BACKUP_OFF) return;
    rt_buf_clear(&self->path);
    rt_buf_clear(&self->data);
    if (!ledger_ends_chunk_encode(self)) answer_print(self);
    self->is_writing = true;
    meta_record_write(self->access->records, &self->write, rt_buf_bytes(&self->path),
                      rt_buf_bytes(&self->data), -1, on_answer_overwritten);
}

// STAGES

static void ledger_ends_collect(struct backup_member *self) {
    struct ledger_client *ledgers = self->access->ledgers;
    if (self->is_series) {
        self->series_attempt = self->attempt;
        ledger_client_take_grown_ends(ledgers, &self->ends);
    }
    if (self->is_partial) return;
    rt_buf_clear(&self->ends);
    ledger_client_list_ends(ledgers, &self->ends);
}

static void member_stage_enter(struct backup_member *self, enum backup_stage stage) {
    struct ledger_client *ledgers = self->access->ledgers;
    bool was_still = self->stage == BACKUP_PAUSE && ledger_client_resume(ledgers);
    rt_timer_cancel(&self->limit);
    self->stage = stage == BACKUP_RESUME && !was_still ? BACKUP_BROKEN : stage;
    self->is_told = false;
    self->parts = 0;
    if (self->stage != BACKUP_RESUME) rt_buf_fini(&self->ends);
    const enum ledger_growth growth = ledger_client_growth(ledgers);
    if (stage <= BACKUP_PAUSE)
        self->since = growth == LEDGER_GROWTH_UNKNOWN ? 0 : self->series_attempt;
    self->has_grown = growth != LEDGER_GROWTH_NONE;
    if (stage == BACKUP_PAUSE) {
        ledger_client_pause(ledgers);
        ledger_ends_collect(self);
        rt_timer_after(&self->limit, BACKUP_PAUSE_MAX_MS * RT_NS_PER_MS);
    }
    answer_write(self);
}

static void pause_timeout_fire(struct rt_timer *timer) {
    member_stage_enter(rt_container_of(timer, struct backup_member, limit), BACKUP_BROKEN);
}

// Stages only advance, so a loop pauses at most once in an attempt.
static void call_record_apply(struct backup_member *self, struct rt_bytes text) {
    json_t *call = NULL;
    json_int_t attempt = 0;
    int stage = BACKUP_OFF, is_series = false, is_partial = false;
    if (rt_json_parse(text, &call, NULL) ||
        json_unpack(call, "{s:I, s:i, s?b, s?b}", "attempt", &attempt, "stage", &stage, "series",
                    &is_series, "partial", &is_partial) ||
        stage <= BACKUP_OFF || stage > BACKUP_RESUME)
        attempt = stage = BACKUP_OFF;
    json_decref(call);
    if (attempt != self->attempt) {
        if (self->attempt) self->left = self->attempt;
        member_stage_enter(self, BACKUP_OFF);
    }
    self->attempt = attempt;
    self->is_series = is_series;
    self->is_partial = is_partial;
    if (attempt && attempt == self->left) stage = BACKUP_BROKEN;
    if (stage > (int)self->stage) member_stage_enter(self, (enum backup_stage)stage);
}

// FOLLOWING THE CALL

static void call_record_read(struct backup_member *self);

static void on_call_record_result(struct meta_record_op *op, rt_err err) {
    struct backup_member *self = rt_container_of(op, struct backup_member, read);
    self->is_reading = false;
    if (self->closed) return end_if_idle(self);
    call_record_apply(self, err ? (struct rt_bytes){0} : op->data);
    if (self->reads_again) return call_record_read(self);
    if (err && err != RT_ENOTFOUND) rt_timer_retry(&self->retry, RT_RETRY_NORMAL);
}

// If the record is missing, reads it again with meta_record_follow, the only read that sets a watch
// on a missing record. It is not used first because its sync would prolong the pause.
static void on_call_record_read(struct meta_record_op *op, rt_err err) {
    struct backup_member *self = rt_container_of(op, struct backup_member, read);
    if (err != RT_ENOTFOUND || self->closed) return on_call_record_result(op, err);
    meta_record_follow(self->access->records, op, RT_BYTES_LITERAL(BACKUP_CALL_PATH), &self->arena,
                       &self->watch, on_call_record_result);
}

static void call_record_read(struct backup_member *self) {
    self->reads_again = self->is_reading;
    if (self->is_reading || self->closed) return;
    self->is_reading = true;
    rt_arena_clear(&self->arena);
    meta_record_read(self->access->records, &self->read, RT_BYTES_LITERAL(BACKUP_CALL_PATH),
                     &self->arena, &self->watch, on_call_record_read);
}

static void on_call_record_changed(struct meta_client_watch *watch,
                                   const struct proto_zk_event *event) {
    struct backup_member *self = rt_container_of(watch, struct backup_member, watch);
    // After a session event, defers the read, because `records` still use the ended session's
    // client for a moment.
    if (event->type != PROTO_ZK_EVENT_NONE) return call_record_read(self);
    if (!self->closed) rt_timer_after(&self->retry, 0);
}

static void retry_fire(struct rt_timer *timer) {
    call_record_read(rt_container_of(timer, struct backup_member, retry));
}

struct backup_member *backup_member_open(struct ledger_access *access, const char *broker,
                                         unsigned index, unsigned count) {
    struct backup_member *self = RT_NEW(struct backup_member);
    *self = (struct backup_member){.access = access,
                                   .broker = rt_strdup(broker),
                                   .index = index,
                                   .count = count,
                                   .watch.fired = on_call_record_changed};
    rt_timer_init(&self->limit, access->loop, pause_timeout_fire, "backup.pause_limit");
    rt_timer_init(&self->retry, access->loop, retry_fire, "backup.call_retry");
    call_record_read(self);
    return self;
}

void backup_member_close(struct backup_member *self, struct rt_task *closed) {
    member_stage_enter(self, BACKUP_OFF);
    self->closed = closed;
    rt_timer_cancel(&self->retry);
    if (self->is_reading) meta_record_cancel(&self->read);
    if (self->is_writing) meta_record_cancel(&self->write);
    end_if_idle(self);
}
