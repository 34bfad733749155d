#include "bookie/client/autorecovery/settings.h"

#include <assert.h>
#include <inttypes.h>

#include "runtime/log.h"

enum { EVERY_MS = 1000, DIGITS_MAX = 10 };

static struct rt_bytes path_print(const struct recovery_settings *settings, struct rt_buf *buf,
                                  const char *name) {
    rt_buf_print(buf, "%s/underreplication/%s", settings->access->root, name);
    return rt_buf_bytes(buf);
}

static void settings_poll_end(struct recovery_settings *settings) {
    settings->is_busy = false;
    if (!settings->closed) return rt_timer_after(&settings->timer, EVERY_MS * RT_NS_PER_MS);
    rt_arena_fini(&settings->arena);
    rt_defer(settings->access->loop, settings->closed);
}

// THE DELAY AFTER LOSING A BOOKIE

// Parses whole seconds.
static bool delay_parse(struct rt_bytes text, uint64_t *delay_ms) {
    uint64_t seconds = 0;
    if (text.size == 0 || text.size > DIGITS_MAX) return false;
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] < '0' || text.data[i] > '9') return false;
        seconds = seconds * 10 + (uint64_t)(text.data[i] - '0');
    }
    *delay_ms = seconds * 1000;
    return true;
}

static void on_delay_stored(struct meta_record_op *op, rt_err err) {
    (void)err;  // the next round reads the current value
    settings_poll_end(rt_container_of(op, struct recovery_settings, op));
}

// Stores the delay. `exists` means that the record exists and is still at its first version.
static void delay_store(struct recovery_settings *settings, uint64_t delay_ms, bool exists) {
    struct meta_records *records = settings->access->records;
    struct rt_buf path = {0}, text = {0};
    const struct rt_bytes at = path_print(settings, &path, "lostBookieRecoveryDelay");
    rt_buf_print(&text, "%" PRIu64, delay_ms / 1000);
    if (exists)
        meta_record_write(records, &settings->op, at, rt_buf_bytes(&text), 0, on_delay_stored);
    else
        meta_record_create(records, &settings->op, at, rt_buf_bytes(&text), on_delay_stored);
    rt_buf_fini(&path);
    rt_buf_fini(&text);
}

static void on_delay_read(struct meta_record_op *op, rt_err err) {
    struct recovery_settings *settings = rt_container_of(op, struct recovery_settings, op);
    uint64_t before_ms = settings->lost_delay_ms;
    if (settings->closed) return settings_poll_end(settings);
    if (err == RT_ENOTFOUND) return delay_store(settings, settings->lost_delay_ms, false);
    bool is_new = !settings->is_delay_known || op->version != settings->delay_version ||
                  op->made_ms != settings->delay_made_ms;
    if (err || !is_new) return settings_poll_end(settings);
    bool was_known = settings->is_delay_known;
    settings->is_delay_known = true;
    settings->delay_version = op->version;
    settings->delay_made_ms = op->made_ms;
    if (!delay_parse(op->data, &settings->lost_delay_ms))
        rt_log_warn("autorecovery", "lostBookieRecoveryDelay in the metadata is not a number");
    if (was_known || settings->lost_delay_ms != before_ms)
        rt_log_info("autorecovery",
                    "lostBookieRecoveryDelay is set in the metadata seconds=%" PRIu64,
                    settings->lost_delay_ms / 1000);
    if (was_known)
        settings->delay_written(settings, settings->lost_delay_ms == 0 ||
                                              settings->lost_delay_ms == before_ms);
    // Replaces a stored default with the configured delay: a bookie may have stored the default
    // before a separate process with another value started.
    if (op->version == 0 && settings->lost_delay_ms == RECOVERY_DELAY_DEFAULT_MS &&
        settings->configured_delay_ms != RECOVERY_DELAY_DEFAULT_MS)
        return delay_store(settings, settings->configured_delay_ms, true);
    settings_poll_end(settings);
}

// WHETHER AUTO-RECOVERY IS DISABLED

static void on_disable_flag_read(struct meta_record_op *op, rt_err err) {
    struct recovery_settings *settings = rt_container_of(op, struct recovery_settings, op);
    struct rt_buf path = {0};
    if (settings->closed || (err && err != RT_ENOTFOUND)) return settings_poll_end(settings);
    bool is_enabled = err == RT_ENOTFOUND;
    if (settings->is_known ? settings->is_enabled != is_enabled : !is_enabled)
        rt_log_info("autorecovery", is_enabled
                                        ? "enabled in the metadata"
                                        : "disabled in the metadata: no replicas are copied");
    settings->is_enabled = is_enabled && settings->is_allowed;
    settings->is_known = true;
    rt_arena_clear(&settings->arena);
    meta_record_read(settings->access->records, op,
                     path_print(settings, &path, "lostBookieRecoveryDelay"), &settings->arena, NULL,
                     on_delay_read);
    rt_buf_fini(&path);
}

static void settings_poll_begin(struct rt_timer *timer) {
    struct recovery_settings *settings = rt_container_of(timer, struct recovery_settings, timer);
    struct rt_buf path = {0};
    // Waits until the cluster exists, because nothing may be created below its root before that.
    if (!settings->is_allowed || !bookie_registry_is_ready(settings->access->registry))
        return settings_poll_end(settings);
    settings->is_busy = true;
    rt_arena_clear(&settings->arena);
    meta_record_read(settings->access->records, &settings->op,
                     path_print(settings, &path, "disable"), &settings->arena, NULL,
                     on_disable_flag_read);
    rt_buf_fini(&path);
}

// OPENING AND CLOSING

void recovery_settings_open(struct recovery_settings *settings, struct ledger_access *access,
                            uint64_t lost_delay_ms) {
    settings->access = access;
    settings->lost_delay_ms = settings->configured_delay_ms = lost_delay_ms;
    rt_timer_init(&settings->timer, access->loop, settings_poll_begin, "autorecovery.settings");
    rt_timer_after(&settings->timer, 0);
}

void recovery_settings_close(struct recovery_settings *settings, struct rt_task *closed) {
    assert(!settings->closed && closed);
    settings->closed = closed;
    rt_timer_cancel(&settings->timer);
    if (!settings->is_busy) settings_poll_end(settings);
}
