// Filter expressions. The input is an expression, a NUL, and lines with the name and the value of a
// property in turns. A condition and its negation never both match, parentheses change nothing, and
// an evaluation costs the same each time.
#include <assert.h>

#include "broker/features/queues/filters/expression.h"
#include "tests/fuzz/fuzz.h"

enum { WORK = 100000 };

static struct rt_bytes piece_pop(struct rt_bytes *rest, int separator) {
    const uint8_t *end = rest->size ? memchr(rest->data, separator, rest->size) : NULL;
    struct rt_bytes piece = RT_BYTES(rest->data, end ? (size_t)(end - rest->data) : rest->size);
    *rest = rt_bytes_skip(*rest, piece.size + 1);
    return piece;
}

static void properties_encode(struct rt_bytes lines, struct rt_buf *metadata) {
    struct rt_writer w = rt_writer_into(metadata);
    while (lines.size) {
        struct rt_buf pair = {0};
        struct rt_writer inner = rt_writer_into(&pair);
        broker_field_write_bytes(&inner, 1, piece_pop(&lines, '\n'));
        broker_field_write_bytes(&inner, 2, piece_pop(&lines, '\n'));
        broker_field_write_bytes(&w, PROTO_METADATA_PROPERTIES, rt_buf_bytes(&pair));
        rt_buf_fini(&pair);
    }
}

// Returns 1 or 0; -1: the text is refused, or takes too much work.
static int judge(enum filter_dialect dialect, const char *before, struct rt_bytes text,
                 const char *after, const struct broker_entry_message *message) {
    struct filter_expression *expression = NULL;
    struct rt_buf whole = {0};
    struct rt_why why = {{0}};
    int64_t work = WORK, again = WORK;
    rt_buf_append(&whole, rt_bytes_of(before));
    rt_buf_append(&whole, text);
    rt_buf_append(&whole, rt_bytes_of(after));
    rt_err err = filter_expression_parse(dialect, rt_buf_bytes(&whole), &expression, &why);
    rt_buf_fini(&whole);
    assert(err ? !expression && why.text[0] : expression != NULL);
    if (err) return -1;
    bool matches = filter_expression_matches(expression, message, text, &work);
    assert(filter_expression_matches(expression, message, text, &again) == matches);
    assert(work == again);
    filter_expression_free(expression);
    return work < 0 ? -1 : matches;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct rt_bytes rest = RT_BYTES(data, size), text = piece_pop(&rest, '\0');
    struct rt_buf metadata = {0};
    properties_encode(rest, &metadata);
    const struct broker_entry_message message = {
        .key = rest,
        .has_key = true,
        .properties = {rt_buf_bytes(&metadata), PROTO_METADATA_PROPERTIES}};
    (void)judge(FILTER_TAGS, "", text, "", &message);
    (void)judge(FILTER_ROCKETMQ_TAGS, "", text, "", &message);
    for (int i = 0; i < 2; i++) {
        enum filter_dialect dialect = i ? FILTER_JMS : FILTER_SQL;
        int plain = judge(dialect, "", text, "", &message);
        int grouped = judge(dialect, "(", text, ")", &message);
        assert(plain < 0 || grouped < 0 || plain == grouped);
        assert(plain != 1 || judge(dialect, "NOT (", text, ")", &message) != 1);
    }
    rt_buf_fini(&metadata);
    return 0;
}
