#include <criterion/criterion.h>

#include "broker/features/queues/filters/expression.h"
#include "tests/unit/broker_filters/entries.h"

enum { WORK = 1 << 24 };

static bool matches_within(enum filter_dialect dialect, struct rt_bytes text, const char *message,
                           int64_t *work) {
    struct filter_expression *expression = NULL;
    struct broker_entry_messages messages = {0};
    struct rt_buf entry = {0};
    struct rt_why why = {{0}};
    cr_assert(!filter_expression_parse(dialect, text, &expression, &why), "%.*s: %s",
              text.size < 100 ? (int)text.size : 100, (const char *)text.data, why.text);
    entry_of_message(message, &entry);
    cr_assert(!broker_entry_messages_read(&messages, rt_buf_bytes(&entry)));
    bool result =
        filter_expression_matches(expression, messages.items, RT_BYTES_LITERAL("p"), work);
    broker_entry_messages_fini(&messages);
    filter_expression_free(expression);
    rt_buf_fini(&entry);
    return result;
}

static bool matches(enum filter_dialect dialect, const char *text, const char *message) {
    int64_t work = WORK;
    bool result = matches_within(dialect, rt_bytes_of(text), message, &work);
    cr_assert(work >= 0);
    return result;
}

// Each case begins with its truth value: T, F, or U for unknown. The negation tells F from U.
static void cases_check(enum filter_dialect dialect, const char *message,
                        const char *const *cases) {
    for (; *cases; cases++) {
        struct rt_arena arena = {0};
        const char *text = *cases + 2, *negated = rt_arena_print(&arena, "NOT (%s)", text);
        int truth = matches(dialect, text, message)      ? 'T'
                    : matches(dialect, negated, message) ? 'F'
                                                         : 'U';
        cr_assert(truth == **cases, "%s is %c", *cases, truth);
        rt_arena_fini(&arena);
    }
}
#define CHECK(dialect, message, ...) \
    cases_check(dialect, message, (const char *const[]){__VA_ARGS__, NULL})

static void refusal_check(enum filter_dialect dialect, struct rt_bytes text, const char *expected) {
    struct filter_expression *expression = NULL;
    struct rt_why why = {{0}};
    cr_assert(filter_expression_parse(dialect, text, &expression, &why) == RT_EINVAL, "%s",
              expected);
    cr_assert(!expression);
    cr_assert_str_eq(why.text, expected);
}
#define REFUSED(dialect, text, expected) refusal_check(dialect, RT_BYTES_LITERAL(text), expected)

Test(expression, tags_are_compared_whole) {
    cr_assert(matches(FILTER_TAGS, "a || b c ||d", "TAGS=b c"));
    cr_assert(matches(FILTER_TAGS, "a || b c ||d", "TAGS=d"));
    cr_assert(!matches(FILTER_TAGS, "a || b c ||d", "TAGS=b"));
    cr_assert(!matches(FILTER_TAGS, "a", "TAGS=A"));
    cr_assert(!matches(FILTER_TAGS, "a", "tags=a"));
    cr_assert(matches(FILTER_TAGS, " * ", ""));
    cr_assert(matches(FILTER_TAGS, " ", ""));
    REFUSED(FILTER_TAGS, "a||", "at column 4: a tag is expected");
    REFUSED(FILTER_TAGS, "a|b", "at column 1: tags are joined by two bars");
    REFUSED(FILTER_TAGS, "a||*", "at column 4: * cannot be combined with tags");
}

Test(expression, logic_has_three_values) {
    CHECK(FILTER_SQL, "a=1", "U b = 1", "U NOT b = 1", "U b <> 1", "U a = b", "T b IS NULL",
          "F b IS NOT NULL", "T a is not null", "F b = 1 AND a = 2", "U b = 1 AND a = 1",
          "T b = 1 OR a = 1", "U b = 1 OR a = 2", "U b IN ('x')", "U b NOT LIKE '%'",
          "U a BETWEEN 0 AND b", "F a BETWEEN 2 AND b", "F a BETWEEN b AND 0", "T b + 1 IS NULL",
          "T a = 2 AND a = 3 OR a = 1", "F NOT a = 1 AND a = 1", "T TRUE", "F false", "U A = 1");
}

Test(expression, sql_converts_texts) {
    CHECK(FILTER_SQL, "a=10,b=9,c=1.5,t=True,s=x,e=,z=010", "T a > 9", "T a > b", "T a = 10.0",
          "F a = '10.0'", "T a != 11", "T c < 2", "T c = 15e-1", "U s > 1", "U s = 1", "U s > a",
          "U e = 0", "T e = ''", "T t", "T t = TRUE", "U s = TRUE", "U s", "T a IN (-1, 10)",
          "F a IN (1)", "T a NOT BETWEEN 11 AND 12", "T a BETWEEN 10 AND 10", "T z = 010",
          "T z = 10", "T a = 0xA", "T a = 10L", "T c > .5", "T a = 10.");
    CHECK(FILTER_SQL, "a= 1,b=0x1,c=nan,d=1e999,e=+", "U a = 1", "U b = 1", "U c > 0", "U d > 0",
          "U e = 0");
}

Test(expression, integers_are_exact_and_never_overflow) {
    CHECK(FILTER_SQL, "a=9007199254740993,max=9223372036854775807,min=-9223372036854775808",
          "F a = 9007199254740992", "T a > 9007199254740992.0", "T min = -9223372036854775808",
          "T max < 9223372036854775808.0", "T min > -1e19", "U max + 1 > 0", "U min - 1 < 0",
          "U -min > 0", "U max * 2 > 0", "U min / -1 > 0", "T min % -1 = 0", "U a / 0 = 1",
          "U a % 0 = 1", "U a / 0.0 > 1", "U 1e308 * 10 > 1");
}

Test(expression, arithmetic_has_the_usual_precedence) {
    CHECK(FILTER_SQL, "a=7", "T 1 + 2 * 3 = a", "T (1 + 2) * 3 = 9", "T a - 2 - 1 = 4",
          "T a / 2 = 3.5", "T a % 4 = 3", "T -a = -7", "T a--1 = 8", "T - - a = +7",
          "T 2 * -a = -14", "T a * 1.5 > 10", "T -1.5 < -1", "T a /* c */ = -- d\n 7");
}

Test(expression, texts_are_searched) {
    CHECK(FILTER_SQL, "s=it's 50%_\xc3\xa4,my-name=1,half.id=x", "T s = 'it''s 50%_\xc3\xa4'",
          "T s CONTAINS '50'", "T s CONTAINS ''", "F s contains '51'", "T s STARTSWITH 'it'",
          "T s NOT STARTSWITH 't'", "T s ENDSWITH '\xc3\xa4'", "F half.id ENDSWITH 'xx'",
          "T s LIKE 'it%'", "T s LIKE '%50%'", "T s LIKE '_t''s 50___'", "F s LIKE '_t''s 50____'",
          "T s LIKE '%!%!__' ESCAPE '!'", "F s LIKE 'it!%' ESCAPE '!'", "F s LIKE ''",
          "T s LIKE '%%'", "F s LIKE '%5'", "T \"my-name\" = 1", "T half.id IN ('z', 'x', 'a')",
          "T half.id NOT IN ('X')", "T $key = 'k'", "T $eventTime = 1000", "T $producer = 'p'");
    CHECK(FILTER_SQL, "s=a!b,r=aab", "T s LIKE 'a!!b' ESCAPE '!'", "T s LIKE 'a!b' ESCAPE '!'",
          "T r LIKE '%ab'", "T r LIKE 'a%a%b'", "F r LIKE 'a%a%a%'");
}

Test(expression, the_last_of_two_properties_counts) {
    CHECK(FILTER_SQL, "a=1,a=2", "T a = 2");
}

Test(expression, names_are_found_among_few_and_among_many) {
    CHECK(FILTER_SQL, "ab=1", "T ab = 1", "U ac = 1", "T aa IS NULL AND ab = 1 AND abc IS NULL",
          "T a + b + c + d + e + f + g + h + ac IS NULL AND ab = 1");
    CHECK(FILTER_SQL, "long_name_1=b",
          "T long_name_2 IS NULL AND long_name_1 IN ('aa', 'c', '', 'b', 'a')");
}

Test(expression, jms_properties_have_types) {
    CHECK(FILTER_JMS,
          "s=5,i=5,i_jsmtype=int,f=1.1,f_jsmtype=float,d_jsmtype=double,d=1.1,b=true,"
          "b_jsmtype=boolean,w=x,w_jsmtype=long,$v=1,n=-Infinity,n_jsmtype=double",
          "F s = 5", "T s = '5'", "T i = 5", "F i = '5'", "T i <> '5'", "F s > 4", "U s + 1 = 6",
          "T i > 4.5", "T d = 1.1", "F f = 1.1", "T f > 1.1", "T b", "T b = TRUE", "F b = 'true'",
          "U s", "U w = 1", "F i LIKE '5'", "U i IN ('5')", "T i + 3 = 010", "T $v = '1'",
          "T n < 0");
    cr_assert(matches(FILTER_JMS, "convert_string_expressions:s = 5", "s=5"));
}

Test(expression, jms_headers_have_defaults) {
    CHECK(FILTER_JMS, "", "T JMSPriority = 4", "T JMSDeliveryMode = 'PERSISTENT'",
          "T JMSExpiration = 0", "T JMSType IS NULL", "T JMSCorrelationID IS NULL",
          "T JMSTimestamp = 1000", "T JMSXGroupID = 'k'", "T JMSXGroupSeq = 7",
          "T JMSXDeliveryCount = 0", "F JMSRedelivered");
    CHECK(FILTER_JMS,
          "JMSPriority=9,JMSDeliveryMode=1,JMSType=t,JMSCorrelationID=YWJj,JMSMessageId=ID:1,"
          "JMSXGroupSeq=3",
          "T JMSPriority > 8", "T JMSDeliveryMode = 'NON_PERSISTENT'", "T JMSType = 't'",
          "T JMSCorrelationID = 'abc'", "T JMSMessageID = 'ID:1'", "T JMSXGroupSeq = 3");
}

Test(expression, a_fault_is_named_with_its_column) {
    REFUSED(FILTER_SQL, "a =", "at column 4: a name or a value is expected");
    REFUSED(FILTER_SQL, "\xc3\xa4 = 'x", "at column 5: the closing quote is missing");
    REFUSED(FILTER_SQL, "a = 1 b", "at column 7: an operator or the end is expected");
    REFUSED(FILTER_SQL, "(a = 1", "at column 7: a closing parenthesis is expected");
    REFUSED(FILTER_SQL, "a + 1", "at column 1: a condition is expected");
    REFUSED(FILTER_SQL, "a AND 1", "at column 7: a condition is expected");
    REFUSED(FILTER_SQL, "a > 'x'", "at column 5: a number is expected");
    REFUSED(FILTER_SQL, "a = NULL", "at column 5: NULL can only follow IS or IS NOT");
    REFUSED(FILTER_SQL, "a IN ()", "at column 7: a text in single quotes is expected");
    REFUSED(FILTER_SQL, "a IN (1, 'x')", "at column 10: a number is expected");
    REFUSED(FILTER_SQL, "a == 1", "at column 4: a name or a value is expected");
    REFUSED(FILTER_SQL, "a = 1x", "at column 5: the number is malformed or too large");
    REFUSED(FILTER_SQL, "a = 9223372036854775808",
            "at column 5: the number is malformed or too large");
    REFUSED(FILTER_SQL, "a LIKE 'x' ESCAPE 'ab'",
            "at column 19: ESCAPE needs exactly one character");
    REFUSED(FILTER_SQL, "$body = 1",
            "at column 1: the fields of a message are $key, $eventTime and $producer");
    REFUSED(FILTER_SQL, "a = 1\0", "at column 6: this character is not allowed");
    REFUSED(FILTER_SQL, "a = '\xff'", "at column 6: it is no valid UTF-8");
    REFUSED(FILTER_JMS, "XPATH '/a'", "at column 1: XPATH and XQUERY are not supported");
    REFUSED(FILTER_JMS, "REGEX('a', b)", "at column 1: functions are not supported");
    REFUSED(FILTER_JMS, "a CONTAINS 'x'", "at column 3: an operator or the end is expected");
}

static void repeat(struct rt_buf *text, const char *piece, size_t count) {
    for (size_t i = 0; i < count; i++) rt_buf_append(text, rt_bytes_of(piece));
}

Test(expression, size_and_nesting_are_limited) {
    struct rt_buf text = {0};
    int64_t work = WORK;
    repeat(&text, "(", FILTER_DEPTH_MAX);
    repeat(&text, "TRUE", 1);
    repeat(&text, ")", FILTER_DEPTH_MAX);
    cr_assert(matches_within(FILTER_SQL, rt_buf_bytes(&text), "", &work));
    rt_buf_clear(&text);
    repeat(&text, "(", FILTER_TEXT_MAX);
    refusal_check(FILTER_SQL, rt_buf_bytes(&text), "at column 66: it is nested more than 64 deep");
    repeat(&text, "(", 1);
    refusal_check(FILTER_SQL, rt_buf_bytes(&text), "it has more than 262144 bytes");
    rt_buf_clear(&text);
    repeat(&text, "NOT ", 1000);
    refusal_check(FILTER_SQL, rt_buf_bytes(&text), "at column 261: it is nested more than 64 deep");
    rt_buf_clear(&text);
    repeat(&text, "1+", FILTER_TERMS_MAX + 1);
    refusal_check(FILTER_SQL, rt_buf_bytes(&text),
                  "at column 100002: there are more than 50000 terms");
    rt_buf_fini(&text);
}

Test(expression, a_long_chain_is_not_nested) {
    struct rt_buf text = {0};
    int64_t work = WORK;
    for (unsigned i = 0; i < 10000; i++) rt_buf_print(&text, "%sa = %u", i ? " OR " : "", i);
    cr_assert(matches_within(FILTER_SQL, rt_buf_bytes(&text), "a=9999", &work));
    cr_assert(!matches_within(FILTER_SQL, rt_buf_bytes(&text), "a=10000", &work));
    cr_assert(work > WORK - 100000);
    rt_buf_fini(&text);
}

Test(expression, like_does_not_backtrack_and_gives_up_when_its_work_is_used) {
    struct rt_buf text = {0}, message = {0};
    int64_t work = WORK;
    repeat(&text, "s LIKE '", 1);
    repeat(&text, "%a", 100);
    repeat(&text, "b'", 1);
    repeat(&message, "s=", 1);
    repeat(&message, "a", 10000);
    rt_buf_append(&message, RT_BYTES("", 1));
    cr_assert(!matches_within(FILTER_SQL, rt_buf_bytes(&text), (const char *)message.data, &work));
    cr_assert(work > WORK - 30000);
    work = 1000;
    (void)matches_within(FILTER_SQL, rt_buf_bytes(&text), (const char *)message.data, &work);
    cr_assert(work < 0 && work > -10);
    rt_buf_fini(&text);
    rt_buf_fini(&message);
}
