// The claim file: a copy of the last durable hard state, plus the current end of the durable log,
// in the format of a slot (hard_state.h).
//
// It is overwritten after every batch, before the acknowledgement, but never synced. So it survives
// a process crash. After a power loss it may be outdated or torn, but it never claims too much. It
// lies outside the log's directory, so it also reveals a log that is missing or was replaced by an
// older version.
#include "meta/server/log/log_internal.h"
#include "meta/server/log/manifest.h"

// READING

// A missing or torn file yields term 0, as if the log had acknowledged nothing.
static rt_err claim_read_now(struct rt_machine *machine, const char *path,
                             struct meta_hard_slot *slot) {
    struct rt_buf bytes = {0};
    rt_err err = meta_file_read_now(machine, path, META_HARD_SLOT_SIZE, &bytes);
    if (!err) err = meta_hard_slot_decode(rt_buf_bytes(&bytes), slot);
    rt_buf_fini(&bytes);
    if (err) *slot = (struct meta_hard_slot){0};
    return err == RT_ENOTFOUND || err == RT_ECORRUPT ? RT_OK : err;
}

rt_err meta_log_inspect_now(struct rt_machine *machine, const char *directory,
                            const char *claim_path, struct meta_log_summary *summary,
                            struct rt_why *why) {
    struct meta_hard_slot hard = {0}, claim = {0};
    rt_err err = meta_hard_state_read_now(machine, directory, &hard);
    if (err && err != RT_ENOTFOUND && err != RT_ECORRUPT)
        return rt_why_set(why, err, "cannot read %s/hard_state: %s", directory, rt_err_text(err));
    bool has_hard_state = !err;
    err = claim_read_now(machine, claim_path, &claim);
    if (err) return rt_why_set(why, err, "cannot read %s: %s", claim_path, rt_err_text(err));
    bool is_foreign = has_hard_state && (claim.cluster != hard.cluster || claim.node != hard.node);
    bool counts = claim.term && !is_foreign && (!has_hard_state || claim.sequence >= hard.sequence);
    *summary = (struct meta_log_summary){
        .has_hard_state = has_hard_state,
        .is_hard_state_lost = counts && (!has_hard_state || claim.sequence > hard.sequence),
        .newest = counts ? claim : hard};
    return RT_OK;
}

// WRITING

enum { OPEN_FLAGS = RT_FILE_WRITE | RT_FILE_CREATE | RT_FILE_EXISTING };

static void claim_encode(struct meta_log *log) {
    struct meta_hard_slot slot = log->hard.stored;
    slot.segment = log->written->header.id.number;
    slot.durable = meta_log_claim(log);
    meta_hard_content_encode(&slot, log->claim_file.bytes);
    log->claim_file.part = RT_BYTES(log->claim_file.bytes, META_HARD_CONTENT_SIZE);
}

// Ignores RT_ENOSPACE: a copy-on-write file system needs space even to overwrite, and an older
// claim does no harm. Reopens the file, since a handle accepts no write after a failed one.
static rt_err write_error_handle(struct meta_log *log, rt_err err) {
    struct rt_file *failed = log->claim_file.file, *fresh;
    if (err != RT_ENOSPACE) return err;
    err = rt_file_open_now(log->machine, rt_file_path(failed), OPEN_FLAGS, &fresh, NULL);
    if (err) return err;
    rt_file_close_now(failed);
    log->claim_file.file = fresh;
    return RT_OK;
}

rt_err meta_log_claim_file_write_now(struct meta_log *log) {
    if (!log->claim_file.file) return RT_OK;
    claim_encode(log);
    return write_error_handle(log,
                              rt_file_write_now(log->claim_file.file, 0, log->claim_file.part));
}

rt_err meta_log_claim_file_open_now(struct meta_log *log, const char *path, struct rt_why *why) {
    struct rt_file *file;
    rt_err err = rt_file_open_now(log->machine, path, OPEN_FLAGS, &file, why);
    if (err) return err;
    log->claim_file.file = file;
    err = meta_log_claim_file_write_now(log);
    return err ? rt_why_set(why, err, "cannot write %s: %s", path, rt_err_text(err)) : RT_OK;
}

static void durable_writes_notify(struct meta_log *log, struct raft_needs durable) {
    if (durable.hard_state && !log->is_closing && !log->failed)
        log->events->hard_state_written(log->events, durable.hard_state);
    if (durable.log && !log->is_closing && !log->failed)
        log->events->log_written(log->events, durable.log);
}

static void on_claim_file_written(struct rt_file_op *op, rt_err err) {
    struct meta_log *log = rt_container_of(op, struct meta_log, claim_file.op);
    const struct raft_needs durable = log->claim_file.writing;
    log->claim_file.is_writing = false;
    err = write_error_handle(log, err);
    if (err) meta_log_fail(log, err, "writing the claim file");
    if (log->claim_file.is_wanted) meta_log_claim_file_write(log, (struct raft_needs){0});
    durable_writes_notify(log, durable);
    meta_log_close_if_idle(log);
}

void meta_log_claim_file_write(struct meta_log *log, struct raft_needs durable) {
    struct meta_log_claim_file *claim = &log->claim_file;
    if (!claim->file) return durable_writes_notify(log, durable);
    if (durable.hard_state) claim->waiting.hard_state = durable.hard_state;
    if (durable.log) claim->waiting.log = durable.log;
    claim->is_wanted = claim->is_writing;
    if (claim->is_writing || log->failed) return;
    claim_encode(log);
    claim->is_writing = true;
    claim->writing = claim->waiting;
    claim->waiting = (struct raft_needs){0};
    rt_file_write(&claim->op, claim->file, 0, &claim->part, 1, false, on_claim_file_written);
}
