// Loads and compares schemas. Their texts are written with ' instead of ".
#ifndef GEMINGA_TESTS_UNIT_REGISTRY_SCHEMAS_H
#define GEMINGA_TESTS_UNIT_REGISTRY_SCHEMAS_H

#include <criterion/criterion.h>

#include "broker/listeners/registry/formats/schema.h"
#include "runtime/arena.h"

#define COUNT(items) (sizeof(items) / sizeof((items)[0]))

static inline struct rt_bytes unquoted(struct rt_arena *arena, const char *text) {
    char *copy = rt_arena_text(arena, rt_bytes_of(text));
    for (char *at = copy; (at = strchr(at, '\''));) *at = '"';
    return rt_bytes_of(copy);
}

// `reference` has the name "other", and may be NULL.
static inline rt_err load(struct registry_schema *schema, const struct registry_format *format,
                          const char *reference, const char *text, struct rt_why *why) {
    struct rt_arena arena = {0};
    const struct registry_source sources[] = {
        {"other", unquoted(&arena, reference ? reference : ""), NULL},
        {"", unquoted(&arena, text), NULL}};
    const rt_err err =
        registry_schema_load(schema, format, &sources[!reference], reference ? 2 : 1, why);
    rt_arena_fini(&arena);
    return err;
}

static inline struct registry_schema valid(const struct registry_format *format,
                                           const char *reference, const char *text) {
    struct registry_schema schema;
    struct rt_why why = {""};
    cr_assert_eq(load(&schema, format, reference, text, &why), RT_OK, "%s: %s", text, why.text);
    return schema;
}

static inline void refusal_expect(const struct registry_format *format, const char *text,
                                  const char *reason) {
    struct registry_schema schema;
    struct rt_why why = {""};
    cr_assert_eq(load(&schema, format, NULL, text, &why), RT_EINVAL, "%.200s", text);
    cr_assert(strstr(why.text, reason), "%.200s: %s", text, why.text);
    registry_schema_fini(&schema);
}

struct change {
    const char *before, *after;
    const char *fault;  // NULL: `after` reads the data of `before`
};

static inline void change_expect(struct registry_schema writer, struct registry_schema reader,
                                 const struct change *change) {
    struct rt_why why = {""};
    const rt_err err = reader.format->can_read(&reader, &writer, &why);
    cr_assert(change->fault ? err && strstr(why.text, change->fault) : !err, "%.200s to %.200s: %s",
              change->before, change->after, err ? why.text : "compatible");
    cr_assert_eq(reader.format->can_read(&reader, &reader, &why), RT_OK, "%s", why.text);
    registry_schema_fini(&writer);
    registry_schema_fini(&reader);
}

static inline void changes_expect(const struct registry_format *format,
                                  const struct change *changes, size_t count) {
    for (size_t i = 0; i < count; i++)
        change_expect(valid(format, NULL, changes[i].before), valid(format, NULL, changes[i].after),
                      &changes[i]);
}

static inline bool are_same(const struct registry_format *format, const char *one,
                            const char *other) {
    struct registry_schema a = valid(format, NULL, one), b = valid(format, NULL, other);
    const bool result = rt_bytes_equal(rt_buf_bytes(&a.identity), rt_buf_bytes(&b.identity));
    registry_schema_fini(&a);
    registry_schema_fini(&b);
    return result;
}

enum likeness { DIFFERENT, LACKS_DETAILS, SAME };

// Says what the second schema is to the first, and releases both.
static inline enum likeness likeness_of(struct registry_schema first,
                                        struct registry_schema second) {
    struct registry_meaning a = {0}, b = {0};
    first.format->describe(&first, &a);
    second.format->describe(&second, &b);
    enum likeness result =
        rt_bytes_equal(rt_buf_bytes(&a.core), rt_buf_bytes(&b.core)) ? SAME : DIFFERENT;
    for (size_t i = 0; result != DIFFERENT && i < REGISTRY_DETAILS; i++) {
        if (!rt_bytes_equal(rt_buf_bytes(&a.details[i]), rt_buf_bytes(&b.details[i])))
            result = b.details[i].size ? DIFFERENT : LACKS_DETAILS;
    }
    registry_meaning_fini(&a);
    registry_meaning_fini(&b);
    registry_schema_fini(&first);
    registry_schema_fini(&second);
    return result;
}

struct spelling {
    const char *first, *second;
    enum likeness likeness;
};

static inline void spellings_expect(const struct registry_format *format, const char *reference,
                                    const struct spelling *rows, size_t count) {
    for (size_t i = 0; i < count; i++)
        cr_assert_eq(likeness_of(valid(format, reference, rows[i].first),
                                 valid(format, reference, rows[i].second)),
                     rows[i].likeness, "%s and %s", rows[i].first, rows[i].second);
}

// `expected` NULL: the data is refused.
static inline void value_expect(const struct registry_schema *schema, struct rt_bytes data,
                                const char *expected) {
    struct rt_arena arena = {0};
    struct rt_buf text = {0};
    json_t *value = schema->format->decode(schema, data);
    rt_json_print(value, &text);
    cr_assert(expected ? rt_bytes_equal(rt_buf_bytes(&text), unquoted(&arena, expected)) : !value,
              "%.*s", (int)text.size, (const char *)text.data);
    json_decref(value);
    rt_buf_fini(&text);
    rt_arena_fini(&arena);
}

#endif
