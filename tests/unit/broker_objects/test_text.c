// XML answers, times and encoded texts of object stores.
#include <criterion/criterion.h>
#include <string.h>

#include "broker/storage/objects/text.h"
#include "broker/storage/objects/xml.h"

// Reads a document into "parent/name#group=text;" for each leaf, "!" at its end if it failed.
static const char *leaves(const char *document, struct rt_arena *arena) {
    struct rt_buf out = {0};
    struct xml_reader reader = xml_reader_over(rt_bytes_of(document), arena);
    for (struct xml_leaf leaf; xml_next(&reader, &leaf);) {
        rt_buf_print(&out, "%.*s/%.*s#%u=%s;", (int)leaf.parent.size,
                     (const char *)leaf.parent.data, (int)leaf.name.size,
                     (const char *)leaf.name.data, leaf.group, leaf.text);
    }
    if (reader.failed) rt_buf_print(&out, "!");
    const char *text = rt_arena_text(arena, rt_buf_bytes(&out));
    rt_buf_fini(&out);
    return text;
}

Test(text, elements_without_elements_inside_are_read) {
    static const char *const cases[][2] = {
        {"<?xml version=\"1.0\"?>\n<a x='>'><b>1</b><!-- <c> --><b/> <n:d "
         "y=\"1\">&lt;&#65;&#x42;&amp;"
         "</n:d></a>\n",
         "a/b#1=1;a/b#1=;a/d#1=<AB&;"},
        {"<l><e><k>1</k></e><e><k>2</k></e></l>", "e/k#2=1;e/k#4=2;"},
        {"<a>x</a>", "/a#0=x;"},
        {"<a> <b> x </b> </a>", "a/b#1= x ;"},
        {"", "!"},
        {"text", "!"},
        {"<a><b>1</b>", "a/b#1=1;!"},
        {"<a><b>1</a></b>", "!"},
        {"<a>&unknown;</a>", "!"},
        {"<a>&#0;</a>", "!"},
        {"<!DOCTYPE a><a>1</a>", "!"},
        {"<!DOCTYPE a [<!ENTITY e 'x'>]><a>&e;</a>", "!"},
        {" \n<?xml version='1.0'?> <a>1</a>", "/a#0=1;"},
        {"\xef\xbb\xbf<?xml version='1.0'?><a>1</a>", "/a#0=1;"},
        {"<a>1<!-- c --><![CDATA[<2>]]></a>", "/a#0=1<2>;"},
        {"<a>1</a><a>2</a>", "/a#0=1;!"},
        {"<a", "!"},
        {"<>", "!"},
        {"</a>", "!"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct rt_arena arena = {0};
        cr_expect_str_eq(leaves(cases[i][0], &arena), cases[i][1], "%s: %s", cases[i][0],
                         leaves(cases[i][0], &arena));
        rt_arena_fini(&arena);
    }
}

Test(text, a_document_with_too_many_elements_is_refused_before_it_takes_memory) {
    struct rt_arena arena = {0};
    struct rt_buf document = {0};
    rt_buf_print(&document, "<l>");
    for (unsigned i = 0; i < 300000; i++) rt_buf_append(&document, RT_BYTES_LITERAL("<a b=''/>"));
    rt_buf_print(&document, "</l>");
    cr_expect(xml_reader_over(rt_buf_bytes(&document), &arena).failed);
    cr_expect_eq(arena.used_bytes, 0);
    rt_buf_fini(&document);
    rt_arena_fini(&arena);
}

Test(text, elements_inside_elements_have_a_limit) {
    struct rt_arena arena = {0};
    struct rt_buf document = {0};
    for (unsigned i = 0; i <= XML_DEPTH_MAX; i++) rt_buf_print(&document, "<a>");
    struct xml_reader reader = xml_reader_over(rt_buf_bytes(&document), &arena);
    struct xml_leaf leaf;
    cr_expect_not(xml_next(&reader, &leaf));
    cr_expect(reader.failed);
    rt_buf_fini(&document);
    rt_arena_fini(&arena);
}

static void expect_text(struct rt_buf *out, const char *expected) {
    rt_buf_append(out, RT_BYTES("", 1));
    cr_expect_str_eq((const char *)out->data, expected);
    rt_buf_clear(out);
}

Test(text, times_are_read_and_printed) {
    // Compared with `date -u -d @SECONDS`.
    static const struct {
        uint64_t s;
        const char *iso, *http;
    } cases[] = {
        {1, "1970-01-01T00:00:01Z", "Thu, 01 Jan 1970 00:00:01 GMT"},
        {951782400, "2000-02-29T00:00:00Z", "Tue, 29 Feb 2000 00:00:00 GMT"},
        {1798099505, "2026-12-24T08:05:05Z", "Thu, 24 Dec 2026 08:05:05 GMT"},
        {4102444799, "2099-12-31T23:59:59Z", "Thu, 31 Dec 2099 23:59:59 GMT"},
        {4107542400, "2100-03-01T00:00:00Z", "Mon, 01 Mar 2100 00:00:00 GMT"},
    };
    struct rt_buf out = {0};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        cr_expect_eq(text_parse_iso_time(cases[i].iso), cases[i].s * 1000, "%s", cases[i].iso);
        cr_expect_eq(text_parse_http_time(cases[i].http), cases[i].s * 1000, "%s", cases[i].http);
        text_print_http_time(&out, cases[i].s * 1000);
        expect_text(&out, cases[i].http);
    }
    static const char *const wrong[] = {"",
                                        "2026",
                                        "2026-13-01T00:00:00Z",
                                        "2026-02-29T00:00:00Z",
                                        "2026-01-01T24:00:00Z",
                                        "yesterday",
                                        "2026-01-01T00:00",
                                        "Thu, 24 Dez 2026 08:05:00 GMT",
                                        "Thu, 24 Dec 2026 08:05:00",
                                        "Sun, 29 Feb 2026 08:05:00 GMT"};
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        cr_expect_eq(text_parse_iso_time(wrong[i]), 0, "%s", wrong[i]);
        cr_expect_eq(text_parse_http_time(wrong[i]), 0, "%s", wrong[i]);
    }
    rt_buf_fini(&out);
}

Test(text, a_leap_second_counts_as_the_next_second) {
    const uint64_t new_year_ms = UINT64_C(1483228800000);
    cr_expect_eq(text_parse_iso_time("2016-12-31T23:59:60.500Z"), new_year_ms);
    cr_expect_eq(text_parse_http_time("Sat, 31 Dec 2016 23:59:60 GMT"), new_year_ms);
    cr_expect_eq(text_parse_iso_time("2016-12-31T23:59:61Z"), 0);
    cr_expect_eq(text_parse_iso_time("2016-12-32T23:59:60Z"), 0);
}

Test(text, reserved_characters_are_encoded) {
    struct rt_buf out = {0};
    text_url_encode(&out, "a/b c+~\xc3\xa4", true);
    expect_text(&out, "a/b%20c%2B~%C3%A4");
    text_url_encode(&out, "a/b", false);
    expect_text(&out, "a%2Fb");
    xml_escape(&out, "\"1&2\"");
    expect_text(&out, "&quot;1&amp;2&quot;");
    rt_buf_fini(&out);
}
