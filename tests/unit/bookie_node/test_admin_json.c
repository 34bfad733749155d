// The JSON of the admin endpoints: responses and requests.
#include <criterion/criterion.h>
#include <string.h>

#include "bookie/server/integrity/ledger_tree.h"
#include "bookie/server/node/admin_json.h"
#include "runtime/json/write.h"

static bool flags_read(const char *body, struct bookie_json_flag flags[2]) {
    flags[0] = (struct bookie_json_flag){.name = "one"};
    flags[1] = (struct bookie_json_flag){.name = "two"};
    return bookie_json_flags(rt_bytes_of(body), flags, 2);
}

Test(bookie_node_admin, json_is_formatted_as_in_bookkeeper) {
    struct rt_buf text = {0};
    json_t *json = json_pack("{s:n,s:{},s:[],s:[f,{s:i}]}", "none", "o", "e", "l", 0.1, "i", 1);
    rt_json_set_bool(json, "readOnly", false);
    rt_json_set_number(json, "free", -7);
    rt_json_set(json, RT_BYTES_LITERAL("a\"\xff"), rt_json_text(RT_BYTES_LITERAL("\xc3\t\\")));
    rt_json_print_indented(json, &text);
    rt_buf_append(&text, RT_BYTES("", 1));
    cr_assert_str_eq((const char *)text.data,
                     "{\n  \"none\" : null,\n  \"o\" : { },\n  \"e\" : [ ],\n"
                     "  \"l\" : [ 0.1, {\n    \"i\" : 1\n  } ],\n  \"readOnly\" : false,\n"
                     "  \"free\" : -7,\n  \"a\\\"\ufffd\" : \"\ufffd\\t\\\\\"\n}");
    rt_buf_fini(&text);
    json_decref(json);
}

Test(bookie_node_admin, flags_in_requests_may_be_json_booleans_or_strings) {
    struct bookie_json_flag flags[2];
    cr_assert(flags_read(" { \"one\" : true,\n\"other\":false, \"two\":\"false\" } ", flags));
    cr_assert(flags[0].is_given && flags[0].value);
    cr_assert(flags[1].is_given && !flags[1].value);
    cr_assert(flags_read("{\"\\u006fne\":true}", flags) && flags[0].value);
    cr_assert(flags_read("", flags) && !flags[0].is_given);
    cr_assert(flags_read("{}", flags) && !flags[1].is_given);
}

Test(bookie_node_admin, requests_that_are_not_objects_of_flags_are_refused) {
    static const char *const bodies[] = {"{",
                                         "[]",
                                         "true",
                                         "{\"one\"}",
                                         "{\"one\":}",
                                         "{\"one\":1}",
                                         "{\"one\":tru}",
                                         "{\"one\":true",
                                         "{\"one\":true,}",
                                         "{\"one\":true}x",
                                         "{one:true}",
                                         "{\"one:true}"};
    struct bookie_json_flag flags[2];
    for (size_t i = 0; i < sizeof(bodies) / sizeof(bodies[0]); i++)
        cr_assert_not(flags_read(bodies[i], flags), "%s", bodies[i]);
}

Test(bookie_node_admin, every_truncated_request_is_refused) {
    static const char body[] = "{\"one\":true,\"two\":\"true\"}";
    struct bookie_json_flag flags[2] = {{.name = "one"}, {.name = "two"}};
    for (size_t size = 1; size < strlen(body); size++)
        cr_assert_not(bookie_json_flags(RT_BYTES(body, size), flags, 2), "%zu", size);
}

Test(bookie_node_admin, only_nodes_with_numeric_names_can_contain_ledgers) {
    cr_assert(bookie_ledger_name_is_branch("00", 0));
    cr_assert(bookie_ledger_name_is_branch("000", 0));
    cr_assert(bookie_ledger_name_is_branch("0042", 1));
    cr_assert_not(bookie_ledger_name_is_branch("0042", 0));
    cr_assert_not(bookie_ledger_name_is_branch("00", 1));
    cr_assert_not(bookie_ledger_name_is_branch("", 0));
    cr_assert_not(bookie_ledger_name_is_branch("idgen", 0));
    const char *names[] = {"001", "10", "000", "02"};
    bookie_ledger_names_sort(names, 4);
    cr_assert_str_eq(names[0], "02");
    cr_assert_str_eq(names[1], "10");
    cr_assert_str_eq(names[2], "000");
    cr_assert_str_eq(names[3], "001");
}

Test(bookie_node_admin, a_request_with_one_number_has_nothing_else) {
    static const char *const wrong[] = {
        "",           "{}",         "{\"s\":}",      "{\"s\":-1}",
        "{\"t\":1}",  "{\"s\":1",   "{\"s\":\"1\"}", "{\"s\":2147483648}",
        "{\"s\":1}x", "{\"s\":1.5}"};
    int32_t value = 0;
    cr_assert(bookie_json_only_number(rt_bytes_of(" { \"s\" : 2147483647 } "), "s", &value));
    cr_assert_eq(value, INT32_MAX);
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++)
        cr_expect_not(bookie_json_only_number(rt_bytes_of(wrong[i]), "s", &value), "%s", wrong[i]);
}
