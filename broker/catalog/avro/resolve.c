// Whether a reader can read data that was written with another schema. As in Avro's Java library
// this takes two steps. First an action is determined for each type of the writer. Then the actions
// that can be reached from the root are searched for errors, so errors in branches of unions that
// are never selected do not count.
#include <string.h>

#include "broker/catalog/avro/avro.h"

struct action {
    const char *error;  // NULL: none
    const struct broker_avro_type *writer, *reader;
    const struct broker_avro_field *field;  // that the error is about; NULL: none
    struct action **parts;                  // a part may be NULL: not determined
    size_t count;
    struct action *next;  // in the list of actions to search
    // is_broken: an error was found after other actions had begun to refer to this action. They
    // then fail, too.
    bool is_broken, is_seen;
};

struct resolver {
    struct broker_avro_pairs records;
    struct rt_arena arena;
    struct rt_why *why;
    unsigned steps, depth;
    bool is_strict;
    rt_err err;  // if set, nothing more is resolved
};

static struct action *resolve(struct resolver *self, const struct broker_avro_type *w,
                              const struct broker_avro_type *r);

// LIMITS

static bool step_budget_charge(struct resolver *self) {
    enum { DEPTH_MAX = 2 * BROKER_AVRO_DEPTH_MAX };
    if (self->err) return false;
    if (++self->steps <= BROKER_AVRO_STEPS_MAX && self->depth <= DEPTH_MAX) return true;
    self->err = rt_why_set(self->why, RT_EUNSUPPORTED, "The schemas are too large to be compared");
    return false;
}

// Counts a step, plus the cost of comparing `bytes` of names.
static bool step_budget_charge_bytes(struct resolver *self, size_t bytes) {
    self->steps += (unsigned)(bytes / BROKER_AVRO_STEP_BYTES);
    return step_budget_charge(self);
}

// ACTIONS

static struct action *action_new(struct resolver *self, const struct broker_avro_type *w,
                                 const struct broker_avro_type *r, size_t parts) {
    struct action *action = rt_arena_zero(&self->arena, 1, sizeof(*action));
    action->writer = w;
    action->reader = r;
    action->count = parts;
    if (parts) action->parts = rt_arena_zero(&self->arena, parts, sizeof(struct action *));
    return action;
}

static struct action *action_new_checked(struct resolver *self, const struct broker_avro_type *w,
                                         const struct broker_avro_type *r, bool is_fine,
                                         const char *error) {
    struct action *action = action_new(self, w, r, 0);
    if (!is_fine) action->error = error;
    return action;
}

// NAMES of enums, fixed types and equivalent records are compared without their namespace.

static bool last_names_equal(const struct broker_avro_type *w, const struct broker_avro_type *r) {
    return rt_bytes_equal(broker_avro_simple_name(w->reads_as),
                          broker_avro_simple_name(r->reads_as));
}

static size_t mean_name_size(const struct broker_avro_type *w, const struct broker_avro_type *r) {
    return (w->reads_as.size + r->reads_as.size) / 2;
}

// PROMOTION

static bool can_promote(enum broker_avro_kind w, enum broker_avro_kind r) {
    static const unsigned takes[BROKER_AVRO_RECORD + 1] = {
        [BROKER_AVRO_LONG] = 1u << BROKER_AVRO_INT,
        [BROKER_AVRO_FLOAT] = 1u << BROKER_AVRO_INT | 1u << BROKER_AVRO_LONG,
        [BROKER_AVRO_DOUBLE] =
            1u << BROKER_AVRO_INT | 1u << BROKER_AVRO_LONG | 1u << BROKER_AVRO_FLOAT,
        [BROKER_AVRO_BYTES] = 1u << BROKER_AVRO_STRING,
        [BROKER_AVRO_STRING] = 1u << BROKER_AVRO_BYTES,
    };
    return takes[r] & 1u << w;
}

// RECORDS. A field that only the reader has needs a valid default.

static const char no_default[] = "has no default for what the writer lacks:";

static struct action *missing_default_error_new(struct resolver *self, struct action *action,
                                                const struct broker_avro_field *field) {
    struct action *error = action_new(self, action->writer, action->reader, 0);
    action->is_broken = true;
    action->field = error->field = field;
    error->error = no_default;
    return error;
}

// For a strict reader, as since Avro 1.12, the default of a union may be of any branch.
static bool default_is_valid(struct resolver *self, const struct broker_avro_field *field) {
    const struct broker_avro_type *type = field->type;
    if (!self->is_strict || type->kind != BROKER_AVRO_UNION)
        return broker_avro_default_is_valid(type, field->default_value, &self->steps);
    for (size_t i = 0; i < type->count; i++) {
        if (broker_avro_default_is_valid(type->types[i], field->default_value, &self->steps))
            return true;
    }
    return false;
}

static struct action *resolve_record(struct resolver *self, const struct broker_avro_type *w,
                                     const struct broker_avro_type *r) {
    if (self->is_strict && !last_names_equal(w, r))
        return action_new_checked(self, w, r, false, "has another name than");
    struct broker_avro_pair *pair = broker_avro_pair(&self->records, w, r);
    if (pair->item) return pair->item;
    struct action *action = action_new(self, w, r, w->count);
    pair->item = action;  // it may contain itself
    (void)step_budget_charge_bytes(self, w->count * BROKER_AVRO_STEP_BYTES / 2);
    for (size_t i = 0; i < w->count && !self->err; i++) {
        const struct broker_avro_field *field = &w->fields[i];
        self->steps += (unsigned)(field->reads_as.size / BROKER_AVRO_STEP_BYTES);
        const struct broker_avro_field *like = broker_avro_field_find(r, field->reads_as);
        if (like) action->parts[i] = resolve(self, field->type, like->type);
    }
    for (size_t i = 0; i < r->count && step_budget_charge_bytes(self, r->fields[i].name.size);
         i++) {
        const struct broker_avro_field *field = &r->fields[i];
        if (broker_avro_field_find(w, field->name)) continue;
        if (!field->default_value)
            return pair->item = missing_default_error_new(self, action, field);
        if (default_is_valid(self, field)) continue;
        self->err =
            rt_why_set(self->why, RT_EUNSUPPORTED,
                       "The default of field %.*s in %.*s does not match the type of the field",
                       (int)field->name.size, (const char *)field->name.data, (int)r->name.size,
                       (const char *)r->name.data);
    }
    return action;
}

// UNIONS OF THE READER: one branch is selected

static bool has_match_error(const struct action *record) {
    if (record->error) return true;
    for (size_t i = 0; i < record->count; i++) {
        if (record->parts[i] && record->parts[i]->error) return true;
    }
    return false;
}

// Returns the first branch of the same kind, for named types the one of the same name, or else a
// compatible record.
static const struct broker_avro_type *branch_of_same_kind(struct resolver *self,
                                                          const struct broker_avro_type *w,
                                                          const struct broker_avro_type *r) {
    const struct broker_avro_type *like = NULL;
    for (size_t i = 0; i < r->count && step_budget_charge_bytes(self, w->reads_as.size + w->count);
         i++) {
        const struct broker_avro_type *branch = r->types[i];
        if (branch->kind != w->kind) continue;
        if (w->kind < BROKER_AVRO_ENUM || rt_bytes_equal(w->reads_as, branch->reads_as))
            return branch;
        if (self->is_strict && last_names_equal(w, branch)) like = branch;
        if (w->kind == BROKER_AVRO_RECORD && !has_match_error(resolve_record(self, w, branch)) &&
            (!like || last_names_equal(w, branch)))
            like = branch;
    }
    return like;
}

static struct action *resolve_reader_union(struct resolver *self, const struct broker_avro_type *w,
                                           const struct broker_avro_type *r) {
    const struct broker_avro_type *branch = branch_of_same_kind(self, w, r);
    for (size_t i = 0; i < r->count && !branch && step_budget_charge(self); i++) {
        if (can_promote(w->kind, r->types[i]->kind)) branch = r->types[i];
    }
    if (!branch || self->err) return action_new_checked(self, w, r, false, "has no branch for");
    return resolve(self, w, branch);
}

// UNIONS OF THE WRITER: each branch must be readable, unless both unions are equivalent

static bool are_equivalent(struct resolver *self, struct broker_avro_pairs *seen,
                           const struct broker_avro_type *w, const struct broker_avro_type *r) {
    if (!step_budget_charge_bytes(self, mean_name_size(w, r)) || w->kind != r->kind ||
        w->count != r->count || w->size != r->size)
        return false;
    if (w->kind >= BROKER_AVRO_ENUM && !last_names_equal(w, r)) return false;
    if (w->kind == BROKER_AVRO_ENUM)
        return step_budget_charge_bytes(self, w->symbols_size) &&
               json_equal(w->symbols, r->symbols);
    if (w->kind == BROKER_AVRO_RECORD) {
        struct broker_avro_pair *pair = broker_avro_pair(seen, w, r);
        if (pair->item) return true;
        pair->item = pair;
    }
    bool are = true;
    self->depth++;
    for (size_t i = 0; i < w->count && are; i++) {
        if (w->kind == BROKER_AVRO_RECORD)
            are = step_budget_charge_bytes(self, w->fields[i].reads_as.size) &&
                  rt_bytes_equal(w->fields[i].reads_as, r->fields[i].reads_as) &&
                  are_equivalent(self, seen, w->fields[i].type, r->fields[i].type);
        else
            are = are_equivalent(self, seen, w->types[i], r->types[i]);
    }
    self->depth--;
    return are;
}

static struct action *resolve_writer_union(struct resolver *self, const struct broker_avro_type *w,
                                           const struct broker_avro_type *r) {
    struct broker_avro_pairs seen = {0};
    bool are = are_equivalent(self, &seen, w, r);
    broker_avro_pairs_fini(&seen);
    struct action *action = action_new(self, w, r, are ? 0 : w->count);
    for (size_t i = 0; i < action->count && !self->err; i++)
        action->parts[i] = resolve(self, w->types[i], r);
    return action;
}

// ENUMS. Unless the reader is strict, symbols that it lacks are an error only when they are read.

static struct action *resolve_enum(struct resolver *self, const struct broker_avro_type *w,
                                   const struct broker_avro_type *r) {
    if (!last_names_equal(w, r) || !self->is_strict || r->default_value ||
        !step_budget_charge_bytes(self, w->symbols_size + r->symbols_size))
        return action_new_checked(self, w, r, last_names_equal(w, r), "has another name than");
    json_t *known = json_object();
    bool has_all = true;
    for (size_t i = 0; i < json_array_size(r->symbols); i++)
        json_object_set_new(known, json_string_value(json_array_get(r->symbols, i)), json_true());
    for (size_t i = 0; has_all && i < json_array_size(w->symbols); i++)
        has_all = json_object_get(known, json_string_value(json_array_get(w->symbols, i))) != NULL;
    json_decref(known);
    return action_new_checked(self, w, r, has_all, "has no default, and lacks symbols of");
}

// ANY TYPE

static struct action *resolve_same_kind(struct resolver *self, const struct broker_avro_type *w,
                                        const struct broker_avro_type *r) {
    struct action *action = NULL;
    switch (w->kind) {
    case BROKER_AVRO_RECORD: return resolve_record(self, w, r);
    case BROKER_AVRO_FIXED:
        return action_new_checked(self, w, r, last_names_equal(w, r) && w->size == r->size,
                                  "has another name or size than");
    case BROKER_AVRO_ENUM: return resolve_enum(self, w, r);
    case BROKER_AVRO_ARRAY:
    case BROKER_AVRO_MAP:
        action = action_new(self, w, r, 1);
        action->parts[0] = resolve(self, w->types[0], r->types[0]);
        return action;
    case BROKER_AVRO_NULL:
    case BROKER_AVRO_BOOLEAN:
    case BROKER_AVRO_INT:
    case BROKER_AVRO_LONG:
    case BROKER_AVRO_FLOAT:
    case BROKER_AVRO_DOUBLE:
    case BROKER_AVRO_BYTES:
    case BROKER_AVRO_STRING:
    case BROKER_AVRO_UNION: break;
    }
    return action_new(self, w, r, 0);
}

static struct action *resolve(struct resolver *self, const struct broker_avro_type *w,
                              const struct broker_avro_type *r) {
    struct action *action;
    self->depth++;
    if (!step_budget_charge_bytes(self, mean_name_size(w, r)))
        action = action_new(self, w, r, 0);
    else if (w->kind == BROKER_AVRO_UNION)
        action = resolve_writer_union(self, w, r);
    else if (w->kind == r->kind)
        action = resolve_same_kind(self, w, r);
    else if (r->kind == BROKER_AVRO_UNION)
        action = resolve_reader_union(self, w, r);
    else
        action =
            action_new_checked(self, w, r, can_promote(w->kind, r->kind), "cannot be read from");
    self->depth--;
    return action;
}

// ERRORS

static const struct action *error_find(struct action *root) {
    struct action *stack = root;
    root->is_seen = true;
    while (stack) {
        struct action *action = stack;
        stack = action->next;
        if (action->error || action->is_broken) return action;
        for (size_t i = 0; i < action->count; i++) {
            struct action *part = action->parts[i];
            if (!part || part->is_seen) continue;
            part->is_seen = true;
            part->next = stack;
            stack = part;
        }
    }
    return NULL;
}

static rt_err error_describe(const struct action *action, struct rt_why *why) {
    struct rt_bytes reader = action->reader->name;
    struct rt_bytes about = action->field ? action->field->name : action->writer->name;
    return rt_why_set(why, RT_EUNSUPPORTED, "Unable to read schema: the reader's %.*s %s %.*s",
                      (int)reader.size, (const char *)reader.data,
                      action->error ? action->error : no_default, (int)about.size,
                      (const char *)about.data);
}

rt_err broker_avro_can_read(struct broker_avro_schema *reader, struct broker_avro_schema *writer,
                            struct rt_why *why) {
    struct resolver self = {
        .why = why, .is_strict = reader->is_strict, .err = broker_avro_rename(writer, reader, why)};
    if (!self.err) {
        struct action *root = resolve(&self, writer->root, reader->root);
        const struct action *error = self.err ? NULL : error_find(root);
        if (error) self.err = error_describe(error, why);
    }
    broker_avro_pairs_fini(&self.records);
    rt_arena_fini(&self.arena);
    return self.err;
}
