#include "broker/standby/follower.h"

#include "broker/storage/backup/fields.h"
#include "runtime/backoff.h"

enum { PAGE_BYTES_MAX = 16 << 20 };

// ONE CUT. An error of the link or of a copy loses no work, so the next cut is requested. After
// other errors the follower ends, and a new follower begins by reading this cluster's metadata.

static void cut_request(struct standby_follower *self);

static void cut_retry_later(struct standby_follower *self, const char *problem) {
    standby_problem_set(self->pair, problem);
    standby_follower_pause(self, rt_retry_ns(self->pair->loop, RT_RETRY_SHORT, ++self->failures),
                           cut_request);
}

static void on_cut_applied(struct standby_follower *self) {
    self->has_committed = true;
    self->failures = 0;
    standby_problem_set(self->pair, "");
    cut_request(self);
}

static void on_cut_committed(struct standby_follower *self) {
    standby_apply(self, on_cut_applied);
}

// Commits the cut, unless a promotion has begun meanwhile: the operator has already been told the
// time of the previous cut.
static void cut_commit(struct standby_follower *self) {
    struct standby_role *role = &self->pair->role;
    if (role->state != STANDBY_FOLLOWING)
        return standby_follower_pause(self, RT_NS_PER_S, cut_commit);
    standby_journal_extend(self);
    role->last_cut = self->head.cut.number;
    role->complete = self->head.cut;
    standby_follower_store(self, on_cut_committed);
}

static void on_entries_copied(struct standby_copies *copies, rt_err err) {
    struct standby_follower *self = rt_container_of(copies, struct standby_follower, copies);
    if (!standby_follower_continue_or_end(self, RT_OK)) return;
    if (err) return cut_retry_later(self, copies->why.text);
    standby_journal_write(self, cut_commit);
}

static void entries_copy(struct standby_follower *self) {
    self->copies.done = on_entries_copied;
    standby_copies_run(&self->copies, self->head.cut.number);
}

// Stores the cut's number before copying entries. A primary that has lost this cut is refused from
// then on, since it could have different entries at the same ids.
static void cut_compare(struct standby_follower *self) {
    struct rt_reader r = rt_reader_over(rt_buf_bytes(&self->fetched));
    standby_head_read(&r, &(struct standby_head){.age_ms = 0});
    const rt_err err = standby_compare(self, r);
    standby_tree_forget(self);
    rt_buf_fini(&self->fetched);
    if (!standby_follower_continue_or_end(self, err)) return;
    if (!standby_copies_have_work(&self->copies)) return standby_journal_write(self, cut_commit);
    self->pair->role.last_cut = self->head.cut.number;
    standby_follower_store(self, entries_copy);
}

// Returns RT_EAGAIN if more pages follow.
static rt_err page_append(struct standby_follower *self, struct rt_bytes body) {
    struct rt_reader r = rt_reader_over(body);
    const uint64_t size = rt_read_varint(&r);
    const bool is_first = !self->fetched.size;
    struct rt_buf page = {0};
    rt_err err = backup_decompress(rt_read_rest(&r), PAGE_BYTES_MAX, &page);
    if (!err && !page.size) err = RT_ECORRUPT;
    if (!err) rt_buf_append(&self->fetched, rt_buf_bytes(&page));
    rt_buf_fini(&page);
    if (!err && is_first) {
        r = rt_reader_over(rt_buf_bytes(&self->fetched));
        standby_head_read(&r, &self->head);
        const int64_t local_ms = standby_wall_ms(self->pair) - self->head.age_ms;
        self->head.cut.local_ms = local_ms > 0 ? local_ms : 0;
        if (rt_reader_failed(&r) || self->head.cut.number <= self->pair->role.last_cut)
            err = RT_ECORRUPT;
    }
    return err || self->fetched.size > size ? RT_ECORRUPT
           : self->fetched.size < size      ? RT_EAGAIN
                                            : RT_OK;
}

static void page_request(struct standby_follower *self) {
    struct rt_buf request = {0};
    struct rt_writer w = rt_writer_into(&request);
    rt_write_varint(&w, (uint64_t)self->head.cut.number);
    rt_write_varint(&w, self->fetched.size);
    standby_call_start(self->pair, &self->call, NULL, "page", rt_buf_bytes(&request));
    rt_buf_fini(&request);
}

static void on_cut_page_received(struct standby_call *call, rt_err err) {
    struct standby_follower *self = rt_container_of(call, struct standby_follower, call);
    if (!standby_follower_continue_or_end(self, RT_OK)) return;
    if (err == RT_EAGAIN) {
        self->failures = 0;
        standby_problem_set(self->pair, "");
        return standby_follower_pause(self, rt_retry_ns(self->pair->loop, RT_RETRY_FAST, 3),
                                      cut_request);
    }
    if (err) return cut_retry_later(self, call->why.text);
    if (standby_release_compare(call->greeting.release, self->pair->options.release) > 0)
        return cut_retry_later(self, "the primary runs a newer release; upgrade the standby");
    err = page_append(self, call->body);
    if (err == RT_EAGAIN) return page_request(self);
    if (err) return cut_retry_later(self, "a cut has arrived damaged");
    self->head.is_whole ? standby_tree_list(self, cut_compare) : cut_compare(self);
}

static void cut_request(struct standby_follower *self) {
    rt_buf_fini(&self->fetched);
    rt_buf_fini(&self->changes);
    self->call.done = on_cut_page_received;
    standby_call_start(self->pair, &self->call, NULL, "cut", (struct rt_bytes){0});
}

// BEGINNING

static void journal_load(struct standby_follower *self) {
    const rt_err err = standby_journal_load(self);
    const bool follows = self->pair->worker_state == STANDBY_FOLLOWING;
    standby_tree_forget(self);
    if (standby_follower_continue_or_end(self, err))
        standby_apply(self, follows ? cut_request : standby_takeover_begin);
}

static void follower_begin(struct standby_follower *self) {
    standby_tree_list(self, journal_load);
}

struct standby_worker *standby_follower_open(struct standby_pair *pair) {
    struct standby_follower *self = RT_NEW(struct standby_follower);
    self->worker.cancel = standby_follower_cancel;
    self->pair = self->copies.pair = pair;
    standby_copies_init(&self->copies);
    standby_follower_pause(self, 0, follower_begin);
    return &self->worker;
}
