#include "broker/catalog/policies/dynamic.h"

#include <string.h>

#include "broker/config/stores.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

#define PATH RT_BYTES_LITERAL(BROKER_DYNAMIC_PATH)

static void read_again(struct broker_dynamic *dynamic);

// Sets one option and returns whether its value has changed. Invalid values are logged. They occur
// because Pulsar's brokers store any value, and this broker stores any text for a boolean option.
static bool value_apply(struct broker_config *config, const char *name, const json_t *value) {
    const struct rt_option *option = rt_config_option(&broker_options, name);
    const char *text = json_string_value(value);
    struct rt_buf before = {0}, after = {0};
    struct rt_why why = {{0}};
    rt_config_get(option, config, &before);
    if (rt_config_set(option, config, text, &why))
        rt_log_warn("broker", "ignored an invalid dynamic option name=%s why=\"%s\"", name,
                    why.text);
    rt_config_get(option, config, &after);
    bool is_new = !rt_bytes_equal(rt_buf_bytes(&before), rt_buf_bytes(&after));
    if (is_new) {
        rt_log_info("broker", "dynamic option changed name=%s value=%.*s", name, (int)after.size,
                    (const char *)after.data);
    }
    rt_buf_fini(&before);
    rt_buf_fini(&after);
    return is_new;
}

// Returns the option's value as a JSON string. A text option is read directly, because
// rt_config_get() would escape it.
static json_t *value_of(const struct broker_config *config, const struct rt_option *option) {
    const void *field = (const char *)config + option->offset;
    struct rt_buf text = {0};
    if (option->type == RT_OPTION_TEXT) return json_string_nocheck(*(const char *const *)field);
    rt_config_get(option, config, &text);
    json_t *value = rt_json_text(rt_buf_bytes(&text));
    rt_buf_fini(&text);
    return value;
}

// Returns the values that the options are to have, also for options that the record no longer sets.
static json_t *wanted_values_build(struct broker_dynamic *dynamic, json_t *values) {
    json_t *wanted = dynamic->originals ? dynamic->originals : json_object(), *value;
    const char *name;
    dynamic->originals = json_object();
    json_object_foreach(values, name, value) {
        const struct rt_option *option = rt_config_option(&broker_options, name);
        if (!option || !option->reloadable || !json_is_string(value)) continue;
        if (broker_store_option_kind(option)) continue;
        if (!json_object_get(dynamic->originals, option->name)) {  // an option may have two names
            json_t *original = json_incref(json_object_get(wanted, option->name));
            json_object_set_new(dynamic->originals, option->name,
                                original ? original : value_of(dynamic->config, option));
        }
        json_object_set(wanted, option->name, value);
    }
    return wanted;
}

// Returns the current options of the object stores, including secrets.
static json_t *store_options_in_effect(const struct broker_dynamic *dynamic) {
    json_t *values = json_object();
    for (size_t i = 0; i < broker_options.count; i++) {
        const struct rt_option *option = &broker_options.options[i];
        if (broker_store_option_kind(option))
            json_object_set_new(values, option->name, value_of(dynamic->config, option));
    }
    return values;
}

// Applies the options of the object stores, and returns whether one has changed. The files of
// secrets are small, and are read in this turn, so that a store is never seen without its
// credentials. An unreadable file is retried.
static bool store_options_apply(struct broker_dynamic *dynamic, const json_t *values) {
    struct rt_machine *machine = rt_loop_machine(dynamic->loop);
    struct rt_why why = {{0}}, former_why = {{0}};
    json_t *before = store_options_in_effect(dynamic), *formers, *value;
    const char *name;
    rt_loop_may_block(dynamic->loop);
    const rt_err err = broker_stores_apply_now(machine, dynamic->files, values,
                                               BROKER_STORE_OPTIONS, dynamic->config, &why);
    if (broker_stores_build_former_layers_now(machine, dynamic->files, values, &formers,
                                              &former_why) &&
        !err)
        why = former_why;
    if (why.text[0] && strcmp(why.text, dynamic->store_problem.text) != 0)
        rt_log_warn("broker", "a dynamic option is not usable: %s", why.text);
    if (why.text[0]) rt_timer_retry(&dynamic->retry, RT_RETRY_LONG);
    dynamic->store_problem = why;
    bool is_new = json_array_size(formers) && !json_equal(formers, dynamic->former_stores);
    json_t *after = store_options_in_effect(dynamic);
    json_object_foreach(after, name, value) {
        if (json_equal(value, json_object_get(before, name))) continue;
        rt_log_info("broker", "dynamic option changed name=%s", name);
        is_new = true;
    }
    json_decref(after);
    json_decref(before);
    json_decref(dynamic->former_stores);
    dynamic->former_stores = formers;
    return is_new;
}

static void record_apply(struct broker_dynamic *dynamic, struct rt_bytes record) {
    json_t *values = NULL, *value;
    const char *name;
    bool is_new = false;
    if (rt_json_parse(record, &values, NULL) || !values) return;
    json_t *wanted = wanted_values_build(dynamic, values);
    json_object_foreach(wanted, name, value) is_new |= value_apply(dynamic->config, name, value);
    json_decref(wanted);
    is_new |= store_options_apply(dynamic, values);
    json_decref(values);
    if (is_new) dynamic->changed(dynamic);
}

// Ends a step. Returns true if `dynamic` is being closed.
static bool close_if_pending(struct broker_dynamic *dynamic) {
    dynamic->is_busy = false;
    if (!dynamic->closed) return false;
    rt_arena_fini(&dynamic->arena);
    json_decref(dynamic->originals);
    json_decref(dynamic->former_stores);
    dynamic->originals = dynamic->former_stores = NULL;
    rt_defer(dynamic->loop, dynamic->closed);
    return true;
}

static void on_record_created(struct meta_record_op *op, rt_err err) {
    struct broker_dynamic *dynamic = rt_container_of(op, struct broker_dynamic, op);
    if (close_if_pending(dynamic)) return;
    if (!err || err == RT_EEXIST) return read_again(dynamic);
    rt_timer_retry(&dynamic->retry, RT_RETRY_LONG);
}

static void on_record_read(struct meta_record_op *op, rt_err err) {
    struct broker_dynamic *dynamic = rt_container_of(op, struct broker_dynamic, op);
    if (close_if_pending(dynamic)) return;
    if (err == RT_ENOTFOUND) {  // a missing record has no watch, so it is created
        dynamic->is_busy = true;
        meta_record_create(dynamic->access->records, op, PATH, RT_BYTES_LITERAL("{}"),
                           on_record_created);
        return;
    }
    if (!err) record_apply(dynamic, op->data);
    if (dynamic->reads_again) return read_again(dynamic);
    // Retries with a timer, because a failed read has set no watch.
    if (err) rt_timer_retry(&dynamic->retry, RT_RETRY_LONG);
}

static void retry_fire(struct rt_timer *timer) {
    struct broker_dynamic *dynamic = rt_container_of(timer, struct broker_dynamic, retry);
    if (!dynamic->is_busy) read_again(dynamic);
}

static void read_again(struct broker_dynamic *dynamic) {
    dynamic->is_busy = true;
    dynamic->reads_again = false;
    rt_arena_clear(&dynamic->arena);
    meta_record_read(dynamic->access->records, &dynamic->op, PATH, &dynamic->arena, &dynamic->watch,
                     on_record_read);
}

static void on_record_changed(struct meta_client_watch *watch, const struct proto_zk_event *event) {
    struct broker_dynamic *dynamic = rt_container_of(watch, struct broker_dynamic, watch);
    (void)event;
    if (dynamic->closed) return;
    if (dynamic->is_busy)
        dynamic->reads_again = true;
    else
        read_again(dynamic);
}

void broker_dynamic_open(struct broker_dynamic *dynamic, struct rt_loop *loop,
                         struct ledger_access *access) {
    dynamic->loop = loop;
    dynamic->access = access;
    dynamic->watch.fired = on_record_changed;
    rt_timer_init(&dynamic->retry, loop, retry_fire, "broker.configuration");
    read_again(dynamic);
}

void broker_dynamic_close(struct broker_dynamic *dynamic, struct rt_task *closed) {
    dynamic->closed = closed;
    if (dynamic->access && dynamic->access->meta)
        meta_client_watch_cancel(dynamic->access->meta, &dynamic->watch);
    if (dynamic->loop) rt_timer_cancel(&dynamic->retry);
    if (dynamic->is_busy)
        meta_record_cancel(&dynamic->op);
    else
        close_if_pending(dynamic);
}
