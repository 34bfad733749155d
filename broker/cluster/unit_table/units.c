#include "broker/cluster/unit_table/units.h"

#include <string.h>

#include "runtime/log.h"
#include "runtime/machine.h"

static struct broker_unit_row *row_find(struct broker_unit_row *rows, const char *name) {
    struct broker_unit_row *row = NULL;
    HASH_FIND_STR(rows, name, row);
    return row;
}

static void row_free(struct broker_unit_row **rows, struct broker_unit_row *row) {
    HASH_DEL(*rows, row);
    json_decref(row->record);
    rt_free(row);
}

void broker_unit_rows_free(struct broker_unit_row **rows) {
    struct broker_unit_row *row, *next;
    HASH_ITER (hh, *rows, row, next) row_free(rows, row);
}

void broker_units_init(struct broker_units *units, struct rt_loop *loop) {
    *units = (struct broker_units){.loop = loop};
}

void broker_units_fini(struct broker_units *units) {
    broker_unit_rows_free(&units->rows);
    broker_unit_rows_free(&units->reading);
}

const struct broker_unit *broker_units_find(const struct broker_units *units, const char *name) {
    const struct broker_unit_row *row = row_find(units->rows, name);
    return row ? &row->unit : NULL;
}

// WRITING

void broker_units_put(struct broker_units *units, const char *name, struct broker_unit *unit) {
    const struct broker_unit *present = broker_units_find(units, name);
    const struct rt_machine *machine = rt_loop_machine(units->loop);
    struct rt_buf text = {0};
    unit->version = present ? present->version + 1 : 1;
    unit->at_ms = (int64_t)(rt_machine_wall_ns(machine) / RT_NS_PER_MS);
    broker_unit_print(unit, &text);
    if (units->log) units->log->append(units->log, name, rt_buf_bytes(&text));
    rt_buf_fini(&text);
}

void broker_units_remove(struct broker_units *units, const char *name) {
    if (units->log) units->log->append(units->log, name, RT_BYTES("", 0));
}

// READING

// Takes over the reference to `record`, from which `unit` borrows.
static void row_set(struct broker_unit_row **rows, const char *name, json_t *record,
                    const struct broker_unit *unit) {
    struct broker_unit_row *row = row_find(*rows, name);
    if (!row) {
        row = rt_alloc_zero(1, sizeof(*row) + strlen(name) + 1);
        memcpy(row->name, name, strlen(name));
        HASH_ADD_STR(*rows, name, row);
    }
    json_decref(row->record);
    row->record = record;
    row->unit = *unit;
    row->strikes = 0;
}

bool broker_unit_rows_apply(struct broker_unit_row **rows, const char *name,
                            struct rt_bytes value) {
    struct broker_unit_row *present = row_find(*rows, name);
    struct broker_unit unit;
    json_t *record = NULL;
    if (!value.size) {
        if (present) row_free(rows, present);
        return present != NULL;
    }
    rt_err err = rt_json_parse(value, &record, NULL);
    if (!err) err = broker_unit_read(record, &unit);
    if (err) rt_log_warn("broker", "a damaged row of the load manager is ignored name=%s", name);
    if (!err && broker_unit_may_follow(present ? &present->unit : NULL, &unit)) {
        row_set(rows, name, record, &unit);
        return true;
    }
    json_decref(record);
    return false;
}

void broker_units_reload_begin(struct broker_units *units) {
    broker_unit_rows_free(&units->reading);
    units->is_reading = true;
}

void broker_units_apply(struct broker_units *units, const char *name, struct rt_bytes value) {
    if (units->is_reading)
        (void)broker_unit_rows_apply(&units->reading, name, value);
    else if (broker_unit_rows_apply(&units->rows, name, value))
        units->owner->changed(units->owner, name, broker_units_find(units, name));
}

static bool is_same(const struct broker_unit_row *a, const struct broker_unit_row *b) {
    return a && b && a->unit.version == b->unit.version && a->unit.state == b->unit.state;
}

void broker_units_reload_end(struct broker_units *units) {
    struct broker_unit_row *former = units->rows, *row, *next;
    if (!units->is_reading) return;
    units->rows = units->reading;
    units->reading = NULL;
    units->is_reading = false;
    units->is_known = true;
    HASH_ITER (hh, units->rows, row, next) {
        if (!is_same(row, row_find(former, row->name)))
            units->owner->changed(units->owner, row->name, &row->unit);
    }
    HASH_ITER (hh, former, row, next) {
        if (!row_find(units->rows, row->name)) units->owner->changed(units->owner, row->name, NULL);
    }
    broker_unit_rows_free(&former);
    rt_log_info("broker", "the table of owners was read bundles=%u", HASH_COUNT(units->rows));
    units->owner->known(units->owner);
}
