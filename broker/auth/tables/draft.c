// Collects changes in a draft of the next copy of the tables, and passes the draft from loop to
// loop. The first loop gets it last, and then frees the outdated parts.
#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "broker/auth/tables/tables_private.h"
#include "broker/names/tenant.h"

// THE DRAFT

const struct tables_copy *tables_latest(const struct broker_tables *tables) {
    return tables->draft ? tables->draft : tables->published;
}

static void table_slot_reserve(struct tables_copy *copy) {
    copy->tables = rt_realloc(copy->tables, (copy->count + 1) * sizeof(struct broker_table *));
}

static struct tables_copy *draft_ensure(struct broker_tables *tables) {
    assert(!tables->handed);
    if (tables->draft) return tables->draft;
    struct tables_copy *draft = tables->draft = RT_NEW(struct tables_copy);
    const struct tables_copy *published = tables->published;
    if (published) *draft = *published;
    draft->generation++;
    draft->tables = NULL;
    table_slot_reserve(draft);
    if (published)
        memcpy(draft->tables, published->tables, draft->count * sizeof(struct broker_table *));
    return draft;
}

static void table_free_later(struct broker_tables *tables, struct broker_table *table) {
    table->next_outdated = tables->outdated_tables;
    tables->outdated_tables = table;
}

static void bucket_free_later(struct broker_tables *tables, struct bucket *bucket) {
    if (!bucket) return;
    bucket->next_outdated = tables->outdated_buckets;
    tables->outdated_buckets = bucket;
}

// Returns the draft's own version of the table, which no loop reads yet.
static struct broker_table *table_draft_ensure(struct broker_tables *tables,
                                               enum broker_table_kind kind, struct rt_bytes space) {
    struct tables_copy *draft = draft_ensure(tables);
    struct broker_table *known = tables_lookup(draft, kind, space);
    if (known && known->generation == draft->generation) return known;
    size_t at = tables_search(draft, kind, space);
    size_t size = sizeof(*known) + bucket_count(kind) * sizeof(struct bucket *);
    struct broker_table *table = rt_alloc_zero(1, size + space.size + 1);
    if (known) {
        memcpy(table, known, size);
        table_free_later(tables, known);
    } else {
        table_slot_reserve(draft);
        memmove(&draft->tables[at + 1], &draft->tables[at],
                (draft->count++ - at) * sizeof(struct broker_table *));
    }
    if (space.size) memcpy((uint8_t *)table + size, space.data, space.size);
    table->kind = kind;
    table->space = RT_BYTES((uint8_t *)table + size, space.size);
    table->generation = draft->generation;
    return draft->tables[at] = table;
}

struct rt_budget *tables_budget(const struct broker_tables *tables, struct rt_bytes space,
                                struct rt_account **account) {
    struct rt_loop *loop = tables->loops[0].loop;
    *account = space.size ? rt_account_get(rt_loop_machine(loop), broker_tenant_of(space)) : NULL;
    return rt_state_budget(loop, *account);
}

static void bucket_charge(const struct broker_tables *tables, struct rt_bytes space,
                          struct bucket *bucket) {
    struct rt_account *account;
    struct rt_budget *budget = tables_budget(tables, space, &account);
    rt_charge_set(&bucket->charge, budget, sizeof(*bucket) + bucket->bytes);
    rt_account_drop(account);
}

void tables_put_bucket(struct broker_tables *tables, enum broker_table_kind kind,
                       struct rt_bytes space, const char *id, unsigned number,
                       struct bucket *bucket) {
    struct broker_table *table = table_draft_ensure(tables, kind, space);
    struct bucket *old = table->buckets[number];
    snprintf(table->id, sizeof(table->id), "%s", id);
    if (old) {
        table->count -= old->count;
        table->bytes -= old->charge.bytes;
        table->damaged_count -= old->is_damaged;
    }
    bucket_free_later(tables, old);
    table->buckets[number] = bucket;
    if (!bucket) return;
    bucket_charge(tables, space, bucket);
    table->count += bucket->count;
    table->bytes += bucket->charge.bytes;
    table->damaged_count += bucket->is_damaged;
}

static void table_remove(struct broker_tables *tables, size_t at) {
    struct tables_copy *draft = draft_ensure(tables);
    struct broker_table *table = draft->tables[at];
    for (unsigned i = 0; i < bucket_count(table->kind); i++)
        bucket_free_later(tables, table->buckets[i]);
    table_free_later(tables, table);
    memmove(&draft->tables[at], &draft->tables[at + 1],
            (--draft->count - at) * sizeof(struct broker_table *));
}

void tables_reset(struct broker_tables *tables, struct rt_bytes space, bool is_damaged) {
    for (enum broker_table_kind kind = 0; kind < BROKER_TABLE_KINDS; kind++) {
        const struct tables_copy *latest = tables_latest(tables);
        const struct broker_table *table = tables_lookup(latest, kind, space);
        if (!bucket_kind_has_namespaces(kind) || (table && table->is_damaged && is_damaged))
            continue;
        if (table) table_remove(tables, tables_search(latest, kind, space));
        if (is_damaged) table_draft_ensure(tables, kind, space)->is_damaged = true;
    }
}

void tables_set_secret(struct broker_tables *tables, const uint8_t secret[TABLES_SECRET_SIZE]) {
    const struct tables_copy *latest = tables_latest(tables);
    if (latest && latest->has_secret && memcmp(latest->secret, secret, TABLES_SECRET_SIZE) == 0)
        return;
    memcpy(draft_ensure(tables)->secret, secret, TABLES_SECRET_SIZE);
    tables->draft->has_secret = true;
}

// TELLING THE WATCHES OF ONE LOOP

static void watches_notify(struct tables_loop *own, enum broker_table_kind kind,
                           struct rt_bytes space, struct rt_bytes key) {
    struct rt_list due;
    rt_list_init(&due);
    rt_list_splice(&due, &own->watches);
    for (struct rt_list *link; (link = rt_list_pop_front(&due));) {
        struct broker_tables_watch *watch = rt_container_of(link, struct broker_tables_watch, link);
        rt_list_push_back(&own->watches, link);
        watch->changed(watch, kind, space, key);
    }
}

// Notifies the watches of each entry of `bucket` that `other` lacks or, with `or_differs`, has with
// another value.
static void entry_differences_notify(struct tables_loop *own, const struct broker_table *table,
                                     const struct bucket *bucket, const struct bucket *other,
                                     bool or_differs) {
    for (size_t i = 0; bucket && i < bucket->count; i++) {
        const struct broker_entry *entry = &bucket->entries[i].entry;
        const struct bucket_entry *found = bucket_find(other, entry->key);
        if (!found || (or_differs && !rt_bytes_equal(found->entry.text, entry->text)))
            watches_notify(own, table->kind, table->space, entry->key);
    }
}

static const struct bucket *bucket_at(const struct broker_table *table, unsigned number) {
    return table ? table->buckets[number] : NULL;
}

// Notifies the watches of the differences between two versions of a table. One of them may be NULL.
static void table_changes_notify(struct tables_loop *own, const struct broker_table *old,
                                 const struct broker_table *new) {
    const struct broker_table *table = new ? new : old;
    bool has_damage = (old && old->is_damaged) || (new &&new->is_damaged);
    for (unsigned i = 0; i < bucket_count(table->kind); i++) {
        const struct bucket *x = bucket_at(old, i), *y = bucket_at(new, i);
        if (x == y) continue;
        has_damage |= (x && x->is_damaged) || (y && y->is_damaged);
        entry_differences_notify(own, table, y, x, true);
        entry_differences_notify(own, table, x, y, false);
    }
    if (has_damage) watches_notify(own, table->kind, table->space, RT_BYTES("", 0));
}

static void changes_notify(struct tables_loop *own, const struct tables_copy *old) {
    const struct tables_copy *new = own->copy;
    for (size_t i = 0; i < new->count; i++) {
        const struct broker_table *table = new->tables[i];
        if (table->generation == new->generation)
            table_changes_notify(own, tables_lookup(old, table->kind, table->space), table);
    }
    for (size_t i = 0; i < old->count; i++) {
        const struct broker_table *table = old->tables[i];
        bool stays = i < new->count &&new->tables[i] == table;
        if (!stays && !tables_lookup(new, table->kind, table->space))
            table_changes_notify(own, table, NULL);
    }
}

static void tables_copy_install(struct tables_loop *own, const struct tables_copy *copy) {
    const struct tables_copy *old = own->copy;
    own->copy = copy;
    own->generation = copy->generation;
    if (rt_list_is_empty(&own->watches)) return;
    if (old) return changes_notify(own, old);
    for (enum broker_table_kind kind = 0; kind < BROKER_TABLE_KINDS; kind++)
        watches_notify(own, kind, RT_BYTES("", 0), RT_BYTES("", 0));
}

// PUBLISHING

static void outdated_free(struct broker_tables *tables) {
    for (struct bucket *bucket; (bucket = tables->outdated_buckets);) {
        tables->outdated_buckets = bucket->next_outdated;
        bucket_free(bucket);
    }
    for (struct broker_table *table; (table = tables->outdated_tables);) {
        tables->outdated_tables = table->next_outdated;
        rt_free(table);
    }
    if (tables->published) rt_free(tables->published->tables);
    rt_free(tables->published);
    tables->published = tables->draft;
    tables->draft = NULL;
}

static void draft_distribute(struct rt_task *task) {
    struct broker_tables *tables = rt_container_of(task, struct broker_tables, handing);
    tables_copy_install(&tables->loops[tables->handing_to], tables->draft);
    if (tables->handing_to > 0) {
        rt_task_init(task, draft_distribute, "tables.hand");
        return rt_post(tables->loops[--tables->handing_to].loop, task);
    }
    outdated_free(tables);
    rt_defer(tables->loops[0].loop, tables->handed);
    tables->handed = NULL;
}

void tables_publish(struct broker_tables *tables, struct rt_task *published) {
    if (tables->published && !tables->draft) return rt_defer(tables->loops[0].loop, published);
    draft_ensure(tables);
    tables->handed = published;
    tables->handing_to = tables->loop_count - 1;
    rt_task_init(&tables->handing, draft_distribute, "tables.hand");
    rt_post(tables->loops[tables->handing_to].loop, &tables->handing);
}

// OPENING AND CLOSING

struct broker_tables *broker_tables_new(struct rt_machine *machine,
                                        const struct broker_table_form *const *forms) {
    struct broker_tables *tables = RT_NEW(struct broker_tables);
    tables->forms = forms;
    tables->loop_count = machine && machine->loop_count ? machine->loop_count : 1;
    tables->loops = rt_alloc_zero(tables->loop_count, sizeof(*tables->loops));
    for (unsigned i = 0; i < tables->loop_count; i++) {
        if (machine && machine->loop_count) tables->loops[i].loop = rt_machine_loop(machine, i);
        rt_list_init(&tables->loops[i].watches);
    }
    rt_list_init(&tables->editors);
    return tables;
}

void broker_tables_start_empty(struct broker_tables *tables) {
    assert(!tables->published && !tables->follower);
    for (unsigned i = 0; i < tables->loop_count; i++) {
        tables->loops[i].copy = draft_ensure(tables);
        tables->loops[i].generation = tables->draft->generation;
    }
    outdated_free(tables);
}

void broker_tables_free(struct broker_tables *tables) {
    if (!tables) return;
    assert(!tables->follower && rt_list_is_empty(&tables->editors));
    for (size_t at = draft_ensure(tables)->count; at > 0; at--) table_remove(tables, at - 1);
    outdated_free(tables);
    rt_free(tables->published->tables);
    rt_free(tables->published);
    rt_free(tables->loops);
    rt_free(tables);
}
