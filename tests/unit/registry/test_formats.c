// The limits of all formats, Avro and JSON Schema.
#include "broker/listeners/registry/formats/uri.h"
#include "tests/unit/registry/schemas.h"

static void nesting_expect(const struct registry_format *format, const char *open, const char *core,
                           const char *close) {
    struct rt_buf text = {0};
    for (int i = 0; i < 300; i++) rt_buf_print(&text, "%s", open);
    rt_buf_print(&text, "%s", core);
    for (int i = 0; i < 300; i++) rt_buf_print(&text, "%s", close);
    refusal_expect(format, (const char *)text.data, "nested");
    rt_buf_fini(&text);
}

Test(registry_formats, deep_and_large_schemas_are_refused) {
    struct rt_buf text = {0};
    nesting_expect(&registry_avro, "{'type':'array','items':", "'int'", "}");
    nesting_expect(&registry_json, "{'items':", "{}", "}");
    nesting_expect(&registry_protobuf, "message M {", "", "}");
    rt_buf_print(&text, "{}%*s", REGISTRY_SOURCES_BYTES_MAX, "");
    refusal_expect(&registry_json, (const char *)text.data, "more than 1000000 bytes");
    rt_buf_fini(&text);
}

// AVRO

#define RECORD(name, fields) "{'type':'record','name':" name ",'fields':[" fields "]}"
#define ENUM(symbols) "{'type':'enum','name':'E','symbols':[" symbols "]}"

Test(registry_formats, avro_changes_are_judged) {
    static const struct change changes[] = {
        {RECORD("'R'", ""), RECORD("'R'", "{'name':'a','type':'int','default':1}"), NULL},
        {RECORD("'R'", ""), RECORD("'R'", "{'name':'a','type':'int'}"), "default"},
        {RECORD("'R'", ""), RECORD("'R'", "{'name':'a','type':['int','null'],'default':null}"),
         NULL},
        {RECORD("'R'", ""), RECORD("'R'", "{'name':'a','type':['int','null'],'default':''}"),
         "does not match"},
        {RECORD("'R'", ""), RECORD("'S'", ""), "another name"},
        {"['null'," RECORD("'R'", "") "]", "['null'," RECORD("'S'", "") "]", "no branch"},
        {ENUM("'A','B'"), "{'type':'enum','name':'E','symbols':['A'],'default':'A'}", NULL},
        {RECORD("'a.R'", ""), RECORD("'b.R'", ""), NULL},
        {RECORD("'R'", ""), RECORD("'S','aliases':['R']", ""), NULL},
        {"'int'", "['null','long']", NULL},
        {"['null','int']", "'int'", ""},
        {ENUM("'A'"), ENUM("'A','B'"), NULL},
        {ENUM("'A','B'"), ENUM("'A'"), "lacks symbols"},
    };
    changes_expect(&registry_avro, changes, COUNT(changes));
}

Test(registry_formats, the_identity_of_avro_ignores_spelling_but_not_content) {
    cr_assert(
        are_same(&registry_avro, RECORD("'a.R'", "{'name':'n','type':['int','R']}"),
                 RECORD("'R', 'namespace':'a'", "{'type':[{'type':'int'},'a.R'],'name':'n'}")));
    cr_assert_not(are_same(&registry_avro, "'int'", "{'type':'int','logicalType':'date'}"));
    cr_assert_not(are_same(&registry_avro, RECORD("'R'", ""), RECORD("'R','doc':'d'", "")));
    refusal_expect(&registry_avro, "'int'},{'name':'x','type':'long'", "malformed");
}

static rt_err stored_load(struct registry_schema *schema, const char *text) {
    struct rt_arena arena = {0};
    json_t *record = json_pack("{s:i}", "id", 1);
    const struct registry_source source = {"", unquoted(&arena, text), record};
    const rt_err err = registry_schema_load(schema, &registry_avro, &source, 1, NULL);
    json_decref(record);
    rt_arena_fini(&arena);
    return err;
}

Test(registry_formats, a_stored_avro_schema_is_compared_without_an_identity) {
    static const struct change change = {RECORD("'R'", ""),
                                         RECORD("'R'", "{'name':'a','type':'int'}"), "default"};
    struct registry_schema stored;
    cr_assert_eq(stored_load(&stored, change.before), RT_OK);
    cr_assert_eq(stored.identity.size, 0);
    change_expect(stored, valid(&registry_avro, NULL, change.after), &change);
}

Test(registry_formats, a_damaged_stored_avro_schema_is_refused) {
    static const char *const texts[] = {"'int'},{'name':'x','type':'long'", "{",
                                        "'int'}],'fields':[],'x':[{'y':1",
                                        "'int'}],'type':'string','x':[{'y':1"};
    for (size_t i = 0; i < COUNT(texts); i++) {
        struct registry_schema stored;
        cr_assert_eq(stored_load(&stored, texts[i]), RT_EINVAL, "%s", texts[i]);
        registry_schema_fini(&stored);
    }
}

#define FIELD(members) RECORD("'s.R'", "{'name':'a'," members "}")

Test(registry_formats, the_meaning_of_avro_is_what_java_prints) {
    static const struct spelling rows[] = {
        {"{'type':'int','logicalType':'date','doc':'d'}", "{'type':'int','logicalType':'date'}",
         SAME},
        {"{'type':'int','name':'n','size':4,'aliases':['a']}", "'int'", SAME},
        {"{'type':'map','values':'int','items':'long','namespace':'n'}",
         "{'type':'map','values':'int'}", SAME},
        {RECORD("'R','doc':null,'size':1,'aliases':[]", ""), RECORD("'R'", ""), SAME},
        {RECORD("'s.R','aliases':['s.A','B','B']", ""), RECORD("'s.R','aliases':['B','A']", ""),
         SAME},
        {FIELD("'type':'int','order':'ascending','aliases':[],'doc':null"), FIELD("'type':'int'"),
         SAME},
        {FIELD("'type':'int','order':'IGNORE'"), FIELD("'type':'int','order':'ignore'"), SAME},
        {FIELD("'type':'double','default':'1e1'"), FIELD("'type':'double','default':10"), SAME},
        {ENUM("'A'"), "{'type':'enum','name':'E','symbols':['A'],'default':null}", SAME},
        {"{'type':'int','default':1}", "'int'", DIFFERENT},
        {"{'type':'int','own':1}", "{'type':'int','own':2}", DIFFERENT},
        {RECORD("'R','doc':'a'", ""), RECORD("'R','doc':'b'", ""), DIFFERENT},
        {RECORD("'s.R','aliases':['t.A']", ""), RECORD("'s.R','aliases':['A']", ""), DIFFERENT},
        {RECORD("'R'", ""), "{'type':'error','name':'R','fields':[]}", DIFFERENT},
        {FIELD("'type':'int','order':'descending'"), FIELD("'type':'int'"), DIFFERENT},
        {FIELD("'type':'int','size':1"), FIELD("'type':'int'"), DIFFERENT},
        {FIELD("'type':'int','default':1.0"), FIELD("'type':'int','default':1"), DIFFERENT},
        {FIELD("'type':'float','default':'NaN'"), FIELD("'type':'float','default':0"), DIFFERENT},
        {ENUM("'A','B'"), ENUM("'B','A'"), DIFFERENT},
        {"{'type':'fixed','name':'F','size':1}", "{'type':'fixed','name':'F','size':2}", DIFFERENT},
    };
    spellings_expect(&registry_avro, NULL, rows, COUNT(rows));
}

Test(registry_formats, an_avro_reference_means_what_its_type_does_in_place) {
    const char *both = "[" ENUM("'A'") "," RECORD("'Unused'", "") "]";
    cr_assert_eq(likeness_of(valid(&registry_avro, both, "['null','E']"),
                             valid(&registry_avro, NULL, "['null'," ENUM("'A'") "]")),
                 SAME);
    cr_assert_eq(likeness_of(valid(&registry_avro, both, "['null','E']"),
                             valid(&registry_avro, NULL, "['null'," ENUM("'B'") "]")),
                 DIFFERENT);
}

Test(registry_formats, avro_may_have_comments_and_is_stored_without_them) {
    const struct rt_bytes text =
        RT_BYTES_LITERAL("/*/ \" **/{\"type\": // \"\r\"int\", \"a\":\"\\\"/*//*/\\\\\"}//");
    struct registry_schema schema = valid(&registry_avro, "/**/" ENUM("'A'"), "// a\n'E'");
    struct rt_buf stored = {0};
    registry_schema_fini(&schema);
    cr_assert_eq(registry_schema_load(&schema, &registry_avro,
                                      &(struct registry_source){"", text, NULL}, 1, NULL),
                 RT_OK);
    registry_text_compact(&registry_avro, text, &stored);
    cr_assert(rt_bytes_equal(rt_buf_bytes(&stored),
                             RT_BYTES_LITERAL("{\"type\":\"int\",\"a\":\"\\\"/*//*/\\\\\"}")));
    refusal_expect(&registry_avro, "'int' /* open", "malformed");
    refusal_expect(&registry_avro, "/*\n*/ [,]", "line 2");
    refusal_expect(&registry_json, "/**/ {}", "malformed");
    registry_schema_fini(&schema);
    rt_buf_fini(&stored);
}

Test(registry_formats, avro_names_what_is_there_twice) {
    refusal_expect(&registry_avro, "['int','null','int']", "Duplicate type in union: int");
    refusal_expect(&registry_avro, ENUM("'A','B','B'"), "Duplicate enum symbol: B");
}

Test(registry_formats, an_avro_number_that_json_lacks_is_shown_by_its_name) {
    struct registry_schema schema = valid(&registry_avro, NULL, "'float'");
    value_expect(&schema, RT_BYTES_LITERAL("\0\0\xc0\x7f"), "'NaN'");
    value_expect(&schema, RT_BYTES_LITERAL("\0\0\x80\xff"), "'-Infinity'");
    registry_schema_fini(&schema);
}

Test(registry_formats, avro_is_decoded_with_its_references_nulls_and_bytes) {
    struct registry_schema schema = valid(&registry_avro, ENUM("'A','B'"),
                                          RECORD("'R'",
                                                 "{'name':'e','type':'E'},"
                                                 "{'name':'n','type':['null','int']},"
                                                 "{'name':'b','type':'bytes'}"));
    value_expect(&schema, RT_BYTES_LITERAL("\2\0\2x"), "{'e':'B','n':null,'b':'eA=='}");
    value_expect(&schema, RT_BYTES_LITERAL("\2\0\4x"), NULL);
    registry_schema_fini(&schema);
}

// JSON SCHEMA

#define OPEN(properties) "{'type':'object','properties':{" properties "}}"
#define CLOSED(properties, more) \
    "{'type':'object','additionalProperties':false,'properties':{" properties "}" more "}"
#define TREE(type) OPEN("'v':{'type':'" type "'},'kids':{'type':'array','items':{'$ref':'#'}}")

Test(registry_formats, json_schema_changes_are_judged) {
    static const struct change changes[] = {
        {"{'type':'integer'}", "{'type':['number','null']}", NULL},
        {"{'type':'number'}", "{'type':'integer'}", "TYPE_NARROWED"},
        {OPEN("'a':{'type':'string'}"), OPEN("'a':{'type':'null'}"),
         "TYPE_CHANGED at #/properties/a"},
        {OPEN(""), OPEN("'a':{'type':'string'}"), "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL"},
        {OPEN("'a':{'type':'string'}"), OPEN("'b':{}"), NULL},
        {CLOSED("", ""), CLOSED("'a':{'type':'string'}", ""), NULL},
        {CLOSED("'a':{}", ""), CLOSED("", ""), "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL"},
        {CLOSED("'xa':{'type':'null'}", ""), CLOSED("", ",'patternProperties':{'^x':{}}"), NULL},
        {CLOSED("", ""), CLOSED("'a':{}", ",'required':['a']"), "REQUIRED_ATTRIBUTE_ADDED"},
        {CLOSED("", ""), CLOSED("'a':{'default':1}", ",'required':['a']"), NULL},
        {OPEN(""), CLOSED("", ""), "#/additionalProperties"},
        {"{'maxLength':3,'minimum':2}", "{'maxLength':4,'minimum':1.5}", NULL},
        {"{'maxLength':3}", "{'maxLength':2}", "LIMIT_NARROWED at #/maxLength"},
        {"{'type':'string'}", "{'type':'string','pattern':'a'}", "LIMIT_ADDED"},
        {"{'multipleOf':0.3}", "{'multipleOf':0.1}", NULL},
        {"{'multipleOf':3}", "{'multipleOf':2}", "multipleOf"},
        {"{'const':'a'}", "{'type':'string','enum':['b','a']}", NULL},
        {"{'enum':['a','b']}", "{'enum':['a']}", "ENUM_ARRAY_NARROWED"},
        {"{'type':['string','null']}", "{'oneOf':[{'type':'null'},{'type':'string'}]}", NULL},
        {"{'anyOf':[{'type':'null'},{'type':'string'}]}", "{'type':['string','null']}", NULL},
        {"{'oneOf':[{'type':'null'},{'type':'string'}]}", "{'oneOf':[{'type':'null'}]}",
         "SUM_TYPE"},
        {"{'allOf':[{'minimum':1},{'maximum':2}]}", "{'allOf':[{'maximum':3}]}", NULL},
        {"{'allOf':[{'maximum':2}]}", "{'allOf':[{'minimum':1},{'maximum':2}]}", "minimum"},
        {"{'items':[{'type':'null'}],'additionalItems':false}", "{'items':{'type':'null'}}", NULL},
        {"{'prefixItems':[{'type':'null'}]}", "{'items':{'type':'null'}}", "#/items"},
        {"{'not':{'type':'number'}}", "{'not':{'type':'integer'}}", NULL},
        {"{'not':{'type':'integer'}}", "{'not':{'type':'number'}}", "#/not"},
        {"{}", "{'dependencies':{'a':['b']}}", "DEPENDENCY_ADDED"},
        {TREE("integer"), TREE("number"), NULL},
        {TREE("number"), TREE("integer"), "#/properties/v"},
        {"{'maximum':1}", "{'maximum':18446744073709551615}", NULL},
        {"{'enum':[1,2]}", "{'enum':[1,2],'default':18446744073709551615}", NULL},
        {"{'type':'integer','enum':[1.0]}", "{'type':'string'}", "TYPE_CHANGED"},
    };
    changes_expect(&registry_json, changes, COUNT(changes));
}

Test(registry_formats, a_json_reference_is_followed_and_never_fetched) {
    const struct change change = {"{'$ref':'other#/$defs/a~1b'}", "{'$ref':'other#x'}", "NARROWED"};
    const char *other = "{'$defs':{'a/b':{'type':'number'},'c':{'$anchor':'x','type':'integer'}}}";
    change_expect(valid(&registry_json, other, change.before),
                  valid(&registry_json, other, change.after), &change);
    refusal_expect(&registry_json, "{'$ref':'http://127.0.0.1/s.json'}", "nor in its references");
    refusal_expect(&registry_json, "{'properties':{'a':{'type':'text'}}}", "\"type\"");
    refusal_expect(&registry_json, "[]", "must be an object");
}

#define SEALED(members) "{'unevaluatedProperties':false," members "}"
#define HAS(name, type) "'properties':{'" name "':{'type':'" type "'}}"
#define HAS_BOTH "'properties':{'a':{'type':'null'},'b':{'type':'null'}}"
#define BASED(members) \
    SEALED("'$ref':'#/$defs/base','$defs':{'base':{'type':'object'," members "}}")
#define TUPLE(items) "'prefixItems':[" items "]"

Test(registry_formats, unevaluated_members_are_those_that_no_part_of_a_schema_names) {
    static const struct change changes[] = {
        {SEALED(HAS("a", "null")), SEALED(HAS_BOTH), NULL},
        {SEALED(HAS_BOTH), SEALED(HAS("a", "null")), "PROPERTY_REMOVED"},
        {"{" HAS("a", "null") "}", SEALED(HAS("a", "null")), "SCHEMA_CLOSED"},
        {SEALED(HAS("a", "null")), CLOSED("'a':{}", ""), NULL},
        {"{'type':'object'}", SEALED("'additionalProperties':true"), NULL},
        {"{'type':'object'}", SEALED("'allOf':[{'additionalProperties':true}]"), NULL},
        {SEALED(HAS("a", "null")), SEALED("'allOf':[{" HAS("a", "null") "}]"), NULL},
        {SEALED("'allOf':[{" HAS_BOTH "}]"), SEALED("'allOf':[{" HAS("a", "null") "}]"),
         "PROPERTY_REMOVED"},
        {SEALED("'anyOf':[{" HAS_BOTH "},{}]"), SEALED(HAS("a", "null")), "#/"},
        {BASED(HAS("a", "null") ",'required':['a']"), BASED(HAS_BOTH ",'required':['a']"), NULL},
        {BASED(HAS_BOTH), BASED(HAS("a", "null")), "PROPERTY_REMOVED"},
        {BASED(HAS("a", "null")), BASED(HAS("a", "string")), "TYPE_CHANGED"},
        {SEALED("'$ref':'#/$defs/a','$defs':{'a':{'allOf':[{'$ref':'#'}]}}"), "{}", NULL},
        {"{'unevaluatedItems':false," TUPLE("{}") "}",
         "{'unevaluatedItems':false," TUPLE("{},{'type':'null'}") "}", NULL},
        {"{'unevaluatedItems':false,'allOf':[{" TUPLE("{},{}") "}]}",
         "{'unevaluatedItems':false," TUPLE("{}") "}", "#/items"},
        {"{'type':'array'}", "{'unevaluatedItems':{'type':'null'}}", "#/items"},
        {"{'type':'array'}", "{'unevaluatedItems':false,'items':true}", NULL},
    };
    changes_expect(&registry_json, changes, COUNT(changes));
}

#define META(path) "{'$ref':'https://json-schema.org/" path "'}"

Test(registry_formats, a_meta_schema_is_known_by_its_name) {
    static const struct change changes[] = {
        {"{'$ref':'http://json-schema.org/draft-04/schema#'}", META("draft-04/schema"), NULL},
        {META("draft/2020-12/schema"), "{'type':['object','boolean']}", NULL},
        {META("draft/2020-12/schema"), "{'type':'string'}", "TYPE_CHANGED"},
        {"{'type':'object'}", META("draft/2019-09/meta/core"), "$ref"},
        {META("draft-06/schema"), META("draft-07/schema"), "$ref"},
        {META("draft-07/schema#/definitions/a"), META("draft-07/schema#/definitions/b"), "$ref"},
    };
    changes_expect(&registry_json, changes, COUNT(changes));
    refusal_expect(&registry_json, META("draft-05/schema"), "nor in its references");
    refusal_expect(&registry_json, META("draft/2020-12/meta/other"), "nor in its references");
}

static const char *chain_of(struct rt_buf *text, int refs, const char *type) {
    rt_buf_clear(text);
    rt_buf_print(text, "{'$ref':'#/$defs/1','$defs':{");
    for (int i = 1; i < refs; i++) rt_buf_print(text, "'%d':{'$ref':'#/$defs/%d'},", i, i + 1);
    rt_buf_print(text, "'%d':{'type':'%s'}}}", refs, type);
    return (const char *)text->data;
}

Test(registry_formats, a_chain_of_references_is_followed_to_its_end_or_refused) {
    struct rt_buf text = {0};
    changes_expect(&registry_json,
                   &(struct change){"{'type':'string'}", chain_of(&text, 32, "null"), "TYPE"}, 1);
    refusal_expect(&registry_json, chain_of(&text, 33, "null"), "more than 32 in a row");
    refusal_expect(&registry_json, "{'$ref':'#'}", "circle");
    refusal_expect(&registry_json, "{'not':{'$ref':'#/a'},'a':{'$ref':'#/not'}}", "circle");
    rt_buf_fini(&text);
}

// The property `p` is a string if its $ref is resolved within it, and otherwise null.
#define EMBEDDED(outer, inner, ref)                                                    \
    "{" outer "'type':'object','properties':{'p':{" inner ",'allOf':[{'$ref':'" ref    \
    "'}],"                                                                             \
    "'$defs':{'t':{'$anchor':'a','type':'string'},'u':{'$id':'u','type':'string'}}}}," \
    "'$defs':{'t':{'$anchor':'a','type':'null'},'u':{'$id':'u','type':'null'},"        \
    "'v':{'type':'null'}}}"
#define IS_STRING OPEN("'p':{'type':'string'}")
#define IS_NULL OPEN("'p':{'type':'null'}")
#define DRAFT(number) "'$schema':'http://json-schema.org/draft-0" number "/schema#',"

Test(registry_formats, a_reference_is_resolved_against_the_nearest_id) {
    static const struct change changes[] = {
        {EMBEDDED("", "'$id':'in/p'", "#/$defs/t"), IS_STRING, NULL},
        {IS_NULL, EMBEDDED("", "'$id':'in/p'", "#/$defs/t"), "TYPE_CHANGED"},
        {EMBEDDED("", "'$id':'in/p'", "#a"), IS_STRING, NULL},
        {EMBEDDED("'$id':'http://h/x/all',", "'$id':'in/p'", "u"), IS_STRING, NULL},
        {EMBEDDED("'$id':'http://h/x/all',", "'$id':'in/p'", "/x/in/p#a"), IS_STRING, NULL},
        {EMBEDDED("'$id':'http://h/x/all',", "'$id':'in/p'", "../u"), IS_NULL, NULL},
        {EMBEDDED("'$id':'http://h/x/all',", "'$id':'in/p'", "../all#a"), IS_NULL, NULL},
        {EMBEDDED("", "'$id':'in/p'", "#/$defs/v"), IS_NULL, NULL},
        {EMBEDDED("", "'$id':'#p'", "#/$defs/t"), IS_NULL, NULL},
        {EMBEDDED("'$id':'all',", "'$id':'all#/properties/p'", "#/$defs/t"), IS_NULL, NULL},
        {EMBEDDED(DRAFT("4"), "'id':'in/p'", "#/$defs/t"), IS_STRING, NULL},
        {EMBEDDED(DRAFT("7"), "'id':'in/p'", "#/$defs/t"), IS_NULL, NULL},
        {EMBEDDED("", "'$id':'in/p','$ref':'#/$defs/t'", "#a"), IS_STRING, NULL},
        {EMBEDDED(DRAFT("7"), "'$id':'in/p','$ref':'#/$defs/t'", "#a"), IS_NULL, NULL},
        {"{'$ref':'#/not/x','t':false,'not':{'$id':'in','x':{'$ref':'#/t'},'t':true}}", IS_NULL,
         "TYPE_CHANGED"},
    };
    changes_expect(&registry_json, changes, COUNT(changes));
}

Test(registry_formats, a_source_keeps_its_own_schemas_if_a_later_one_has_their_ids) {
#define OWN(ref, type) "{'$ref':'" ref "','$defs':{'t':{'$id':'t','type':'" type "'}}}"
    const struct change change = {OWN("other", "null"), "{'type':'string'}", NULL};
    change_expect(valid(&registry_json, OWN("t", "string"), change.before),
                  valid(&registry_json, NULL, change.after), &change);
}

Test(registry_formats, ids_have_a_limit_as_full_uris) {
    struct rt_buf text = {0};
    rt_buf_print(&text, "{'$id':'%01500d/','not':{'$id':'%01500d'}}", 0, 0);
    refusal_expect(&registry_json, (const char *)text.data, "an $id has over 2048 bytes");
    rt_buf_clear(&text);
    rt_buf_print(&text, "{'$id':'%02000d/','allOf':[{}", 0);
    for (int i = 0; i < 2200; i++) rt_buf_print(&text, ",{'$id':'%d'}", i);
    rt_buf_print(&text, "]}");
    refusal_expect(&registry_json, (const char *)text.data, "all have over 4194304");
    rt_buf_fini(&text);
}

Test(registry_formats, relative_uris_are_resolved) {
    static const char *const rows[][3] = {
        {"http://h/a/b", "c", "http://h/a/c"},     {"http://h/a/b", "./c/../d/.", "http://h/a/d/"},
        {"http://h/a/b", "../../c", "http://h/c"}, {"http://h/a/b", "/c", "http://h/c"},
        {"http://h/a/b", "//i/c", "http://i/c"},   {"http://h/a/b", "urn:x:y", "urn:x:y"},
        {"http://h", "c", "http://h/c"},           {"", "http://h/a/../c", "http://h/c"},
        {"a/b", "../../../c", "../../c"},          {"", ".", ""}};
    struct rt_buf out = {0};
    for (size_t i = 0; i < COUNT(rows); i++) {
        registry_uri_resolve(rt_bytes_of(rows[i][0]), rt_bytes_of(rows[i][1]), &out);
        cr_assert(rt_bytes_equal(rt_buf_bytes(&out), rt_bytes_of(rows[i][2])), "row %zu", i);
    }
    rt_buf_fini(&out);
}

// Each level uses the next one twice, so there are 2^60 paths.
Test(registry_formats, shared_definitions_are_compared_once) {
    struct rt_buf text = {0};
    rt_buf_print(&text, "{'$ref':'#/$defs/0','$defs':{'60':{'type':'null'}");
    for (int i = 0; i < 60; i++)
        rt_buf_print(&text, ",'%d':" OPEN("'a':{'$ref':'#/$defs/%d'},'b':{'$ref':'#/$defs/%d'}"), i,
                     i + 1, i + 1);
    rt_buf_print(&text, "}}");
    changes_expect(&registry_json,
                   &(struct change){(const char *)text.data, (const char *)text.data, NULL}, 1);
    rt_buf_fini(&text);
}

// A wrong branch is found out only after all the levels below it have been compared.
Test(registry_formats, nested_unions_are_compared_once) {
#define KIND(number) OPEN("'next':{'$ref':'#/$defs/%d'},'kind':{'const':" number "}")
    struct rt_buf text = {0};
    rt_buf_print(&text, "{'$ref':'#/$defs/0','$defs':{'30':{'type':'null'}");
    for (int i = 0; i < 30; i++)
        rt_buf_print(&text, ",'%d':{'oneOf':[" KIND("0") "," KIND("1") "]}", i, i + 1, i + 1);
    rt_buf_print(&text, "}}");
    changes_expect(&registry_json,
                   &(struct change){(const char *)text.data, (const char *)text.data, NULL}, 1);
    rt_buf_fini(&text);
}

// While the first branch is tried for `a`, the schema of `b` seems to hold.
Test(registry_formats, an_answer_that_rests_on_a_failed_assumption_is_forgotten) {
#define LOOP(type, more)                                      \
    "{'properties':{'a':{'anyOf':[{'$ref':'#/$defs/a'}" more  \
    "]},'b':{'$ref':'#/$defs/b'}},'$defs':{"                  \
    "'a':" OPEN("'b':{'$ref':'#/$defs/b'},'v':{'type':'" type \
                "'}") ",'b':" OPEN("'a':{'$ref':'#/$defs/a'}") "}}"
    changes_expect(&registry_json,
                   &(struct change){LOOP("string", ""), LOOP("null", ",{}"), "#/properties/b"}, 1);
}
