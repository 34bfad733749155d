// Names, records, policies and their patterns.
#include <criterion/criterion.h>

#include "broker/listeners/amqp/topology/plan.h"
#include "proto/amqp/tables.h"
#include "runtime/text/pattern.h"

#define B RT_BYTES_LITERAL
#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

static struct amqp_model model;
static struct rt_buf out;
static unsigned news_count;

static void set_up(void) {
    amqp_model_init(&model, B("t/n"), "v", 1);
}

static void tear_down(void) {
    amqp_model_fini(&model);
}

TestSuite(amqp_topology, .init = set_up, .fini = tear_down);

static void output_expect(const char *text) {
    cr_expect(rt_bytes_equal(rt_buf_bytes(&out), rt_bytes_of(text)), "%.*s is not %s",
              AMQP_TEXT(out), text);
    rt_buf_clear(&out);
}

// NAMES

Test(amqp_topology, vhosts_and_namespaces_correspond) {
    static const char *const pairs[][2] = {
        {"/", "public/default"},       {"shop.eu", "public/shop.eu"},
        {"acme/shop", "acme/shop"},    {"/my shop", "public/=2Fmy=20shop"},
        {"..", "public/=2E=2E"},       {"a/..", "public/a=2F=2E=2E"},
        {"a/b/c", "public/a=2Fb=2Fc"}, {"old", "acme/new"},
        {"public/old", "public/old"}};
    struct amqp_settings settings = {.tenant = (char[]){"public"},
                                     .vhosts = (char[]){"old=acme/new"}};
    cr_assert_eq(amqp_vhost_settings_check(&settings, NULL), RT_OK);
    for (size_t i = 0; i < COUNT(pairs); i++) {
        cr_assert(amqp_vhost_namespace(&settings, rt_bytes_of(pairs[i][0]), &out));
        output_expect(pairs[i][1]);
        amqp_namespace_vhost(&settings, rt_bytes_of(pairs[i][1]), &out);
        output_expect(pairs[i][0]);
    }
    settings.vhosts = (char[]){"old=new"};
    cr_assert_eq(amqp_vhost_settings_check(&settings, NULL), RT_EINVAL);
}

Test(amqp_topology, any_queue_has_an_ordinary_topic) {
    amqp_queue_topic(B("t/n"), B("a/%\0\xff\xc3\xa4 -partition-1"), &out);
    output_expect("persistent://t/n/amqp.a%2F%25%00%FF\xc3\xa4%20%2Dpartition-1");
    amqp_queue_topic(B("t/n"), B("__transaction_pending_ack"), &out);
    output_expect("persistent://t/n/amqp.%5F_transaction_pending_ack");
}

// RECORDS

#define ID "\0\0\0\0\0\0\1\2"

Test(amqp_topology, records_keep_their_bytes_and_keys) {
    const struct {
        struct amqp_record record;
        struct rt_bytes bytes;
        const char *key;
    } golden[] = {{{'e', 5, B("x"), .id = 258, .type = B("topic")},
                   B("\1e\5\1x\0\0\0\0" ID "\5topic"),
                   "amqp.eI8hqit7QrYH4ERuwfm7A_w"},
                  {{'q', 8, B("x"), .id = 258, .owner = 258, .loop = 3, .broker = B("h")},
                   B("\1q\10\1x\0\0\0\0" ID ID "\0\0\0\3\0\0\0\1h"),
                   "amqp.qI8hqit7QrYH4ERuwfm7A_w"},
                  {{'t', 0, B("x"), .id = 258, .owner = 258},
                   B("\1t\0\1x\0\0\0\0" ID ID "\0\0\0\0\0\0\0\0"),
                   "amqp.tunD-zLhYR9aU_W5UmSOP7Q"},
                  {{'b', 0, B("x"), B("\1kb\1"), .source_id = 2, .destination_id = 258},
                   B("\1b\0\1x\0\0\0\4\1kb\1\0\0\0\0\0\0\0\2" ID),
                   "amqp.b8a5oCJKWZscTSPfCqsmouA"},
                  {{'p', 16, B("x"), .pattern = B("."), .apply_to = B("all"), .priority = 1},
                   B("\1p\20\1x\0\0\0\0\0\0\0\1\3all\0\0\0\1."),
                   "amqp.paNDpS66-NuJBNBAgClH4Dw"}};
    for (size_t i = 0; i < COUNT(golden); i++) {
        struct amqp_record read;
        for (size_t size = 0; size < golden[i].bytes.size; size++)
            cr_assert_eq(amqp_record_decode(RT_BYTES(golden[i].bytes.data, size), &read),
                         RT_ECORRUPT);
        cr_assert_eq(amqp_record_decode(golden[i].bytes, &read), RT_OK);
        const struct amqp_record *both[] = {&golden[i].record, &read};
        for (size_t k = 0; k < COUNT(both); k++) {
            const struct amqp_key key = amqp_record_key(both[k]);
            rt_buf_clear(&out);
            amqp_record_encode(both[k], &out);
            cr_expect(rt_bytes_equal(rt_buf_bytes(&out), golden[i].bytes), "%zu", i);
            cr_expect_str_eq(key.text, golden[i].key);
        }
    }
}

// CHANGES

static enum proto_amqp_code change(struct amqp_change_request request) {
    struct amqp_intent intent = {request, AMQP_BUILT_IN_IDS + model.clock, .broker = B("here")};
    struct amqp_stripped_names names;
    struct proto_amqp_error error;
    struct amqp_plan plan = {0};
    if (!amqp_request_prepare(&intent.request, &names, "v", &error))
        amqp_plan_build(&plan, &model, &intent, &error);
    for (size_t i = 0; i < plan.count; i++) {
        const struct broker_folder_edit *edit = &plan.edits[i];
        const struct broker_folder_record record = {edit->key, edit->data,
                                                    .exists = edit->verb != BROKER_FOLDER_DELETE};
        if (rt_bytes_starts_with(edit->key, B(AMQP_RECORD_PREFIX)))
            cr_assert_eq(amqp_model_apply(&model, &record), RT_OK);
    }
    amqp_plan_fini(&plan);
    return error.code;
}

static struct rt_bytes number_table(const char *name, int64_t number) {
    rt_buf_clear(&out);
    proto_amqp_put_integer(&out, name, number);
    return rt_buf_bytes(&out);
}

static struct amqp_change_request length_policy(const char *name, int32_t priority,
                                                int64_t length) {
    return (struct amqp_change_request){AMQP_PUT_POLICY,
                                        rt_bytes_of(name),
                                        .pattern = B("^q"),
                                        .apply_to = B("all"),
                                        .arguments = number_table("max-length", length),
                                        .priority = priority};
}

static struct amqp_queue_item *queue_declare(void) {
    cr_assert(!change((struct amqp_change_request){AMQP_DECLARE_QUEUE, B("queue"),
                                                   .arguments = number_table("x-max-length", 50)}));
    return amqp_model_queue(&model, B("queue"));
}

static void on_news(struct amqp_queue_watch *watch, enum amqp_queue_news news,
                    const struct amqp_queue_definition *queue) {
    (void)watch;
    (void)queue;
    cr_assert_eq(news, AMQP_NEWS_TERMS);
    news_count++;
}

Test(amqp_topology, the_highest_policy_and_the_smallest_limit_count) {
    struct amqp_queue_watch watch = {.told = on_news};
    cr_assert(!change(length_policy("low", 0, 1)));
    const struct amqp_queue_definition *queue = &queue_declare()->queue;
    amqp_queue_watch_start(&watch, queue);
    cr_assert_eq(queue->terms.length_max, 1);
    cr_assert(!change(length_policy("high", 5, 99)) && queue->terms.length_max == 50);
    cr_assert(!change(length_policy("high", 4, 20)) && queue->terms.length_max == 20);
    struct amqp_change_request other = length_policy("other", 9, 7);
    other.apply_to = B("quorum_queues");
    cr_assert(!change(other) && news_count == 2);
    other.apply_to = B("classic_queues");
    other.is_of_operator = true;
    cr_assert(!change(other) && queue->terms.length_max == 7);
    cr_assert(!change((struct amqp_change_request){AMQP_DELETE_POLICY, .name = B("high")}));
    cr_assert_eq(queue->terms.length_max, 1);
    cr_assert_eq(change(length_policy("low", 0, -1)), PROTO_AMQP_PRECONDITION_FAILED);
    amqp_queue_watch_end(&watch);
}

Test(amqp_topology, a_record_that_cannot_be_read_does_not_delete_its_queue) {
    const struct amqp_queue_item *item = queue_declare();
    const struct broker_folder_record later = {rt_bytes_of(item->item.key.text), B("\2"),
                                               .exists = true};
    cr_assert_eq(amqp_model_apply(&model, &later), RT_ECORRUPT);
    cr_assert_eq(amqp_model_queue(&model, B("queue")), item);
}

Test(amqp_topology, a_late_deletion_spares_the_successor) {
    const struct amqp_change_request deletion = {AMQP_DELETE_QUEUE, B("queue"),
                                                 .queue_id = queue_declare()->end->id};
    cr_assert(!change(deletion) && !model.queues && !rt_list_is_empty(&model.tombstones));
    const struct amqp_queue_item *successor = queue_declare();
    cr_assert(!change(deletion) && model.queues == successor);
}

// PATTERNS

Test(amqp_topology, patterns_match_parts_of_names) {
    static const char *const rows[][3] = {
        // a pattern, a name that matches, and one that does not
        {"b",
         "a\xff"
         "bc",
         "ac"},
        {"^a|z$", "yz", "za"},
        {"^(?!amq\\.).*", "amqp", "amq.gen"},
        {"^(?!.*\\.dlq$)(?=a|b)", "b.dlq2", "b.dlq"},
        {"^a.*(?<!\\.dlq)$", "a.dl", "a.dlq"},
        {"[(|]\\)", "|)", "|"},
        {"^(a*)*$", "aa", "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaab"},
        {"^((?!dlq).)*$", "a.dl.q", "a.dlq.b"},
        {"^(?:(?!dlq).){1,200}$", "dl", "adlq"},
        {"^orders\\.(?!dead).*", "orders.de", "orders.dead"},
        {"^(?!a)b|c", "ac", "ab"},
        {"a(?=(bc|d)+e$)", "abcdbce", "acbe"},
        {"(?<=a(?!bx))b", "abc", "abx"},
        {"a(?=.\xc3\xa4$)", "a\xe2\x82\xac\xc3\xa4", "a\xe2\x82\xc3\xa4"},
        {"(?i)^or[c-e]ers", "ORDers", "orBers"},
        {"(?i)^[^a]", "b", "A"},
        {"^(?i:a)b|(c(?i)d)e", "cDe", "AB cDE"},
        {"(?i)a(?-i)b", "Ab", "AB"},
        {"(?s)a.b", "a\nb", "ab"},
        {"\\btmp\\b", "a.tmp", "a_tmp"},
        {"\\Aa\\B", "ab", "a."},
        {"", "a", NULL}};
    static const char *const refused[] = {
        "(",
        "a)(b",
        "[a",
        "a\\",
        "a(?!b",
        "(?x)a",
        "(?)",
        "(?>a)",
        "(a)\\1",
        "*",
        "(?=(a{99}){99})",
        "(?=)(?=)(?=)(?=)(?=)(?=)(?=)(?=)(?=)(?=)(?=)(?=)(?=)(?=)(?=)(?=)(?=)"};
    for (size_t i = 0; i < COUNT(rows); i++) {
        struct rt_pattern *pattern = rt_search_new(rt_bytes_of(rows[i][0]), NULL);
        cr_assert(pattern && rt_pattern_matches(pattern, rt_bytes_of(rows[i][1])), "%s",
                  rows[i][0]);
        cr_assert(!rows[i][2] || !rt_pattern_matches(pattern, rt_bytes_of(rows[i][2])), "%s",
                  rows[i][0]);
        rt_pattern_free(pattern);
    }
    for (size_t i = 0; i < COUNT(refused); i++)
        cr_expect_null(rt_search_new(rt_bytes_of(refused[i]), NULL), "%s", refused[i]);
}

Test(amqp_topology, a_pattern_of_a_permission_means_what_it_does_in_pcre_or_is_refused) {
    static const char *const rows[][3] = {{"^..$", "\xc3\xa9", "\xc3\xa9z"},
                                          {"^a$", "a\n", "a\n\n"},
                                          {"b", "a\nb\nc", "a\n"},
                                          {"^a.*b", "a-b", "a\nb"},
                                          {"^(?!amq\\.)[^x]*", "amq\n", "amq.\ny"},
                                          {"^(?!key$)", "key\nx", "key\n"},
                                          {"a\\z", "a", "a\n"},
                                          {"(?<=a)$", "a\n", "b\n"}};
    static const char *const refused[] = {"a*+a", "a{2}{3}", "\\Qab\\E*", "(?m)a", "[[:alpha:]]"};
    for (size_t i = 0; i < COUNT(rows); i++) {
        struct rt_pattern *pattern = rt_search_new_pcre(rt_bytes_of(rows[i][0]), NULL);
        cr_assert(pattern && rt_pattern_matches(pattern, rt_bytes_of(rows[i][1])), "%s",
                  rows[i][0]);
        cr_assert(!rt_pattern_matches(pattern, rt_bytes_of(rows[i][2])), "%s", rows[i][0]);
        rt_pattern_free(pattern);
    }
    for (size_t i = 0; i < COUNT(refused); i++)
        cr_expect_null(rt_search_new_pcre(rt_bytes_of(refused[i]), NULL), "%s", refused[i]);
}
