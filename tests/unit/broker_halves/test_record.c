#include <criterion/criterion.h>

#include "broker/features/queues/halves/record.h"
#include "broker/topic/entry_properties.h"

// `pairs` are names and values, and end with NULL.
static struct broker_entry_facts entry_make(struct rt_buf *entry, const char *const *pairs) {
    struct proto_pulsar_property properties[8];
    struct proto_pulsar_metadata metadata = {.producer_name = RT_BYTES_LITERAL("p"),
                                             .properties = properties};
    struct rt_writer w = rt_writer_into(entry);
    struct broker_entry_facts facts;
    for (; *pairs; pairs += 2)
        properties[metadata.properties_count++] =
            (struct proto_pulsar_property){rt_bytes_of(pairs[0]), rt_bytes_of(pairs[1])};
    rt_buf_clear(entry);
    proto_pulsar_entry_encode(&metadata, RT_BYTES_LITERAL("body"), &w);
    rt_write_bytes(&w, RT_BYTES_LITERAL("body"));
    cr_assert(!broker_entry_facts(rt_buf_bytes(entry), &facts));
    return facts;
}
#define ENTRY(entry, ...) entry_make(entry, (const char *const[]){__VA_ARGS__, NULL})

static bool has(const struct broker_entry_facts *facts, const char *name, const char *wanted) {
    struct rt_bytes value = {0};
    (void)broker_property_find(broker_entry_properties(&facts->parts), rt_bytes_of(name), &value);
    return rt_bytes_equal(value, rt_bytes_of(wanted));
}

Test(halves_record, the_stamp_replaces_one_that_a_client_has_sent) {
    struct rt_buf entry = {0}, stamped = {0};
    struct broker_entry_facts facts =
        ENTRY(&entry, "half.id", "x", "half.record", "late 1 2 3", "half.check", "9", "a", "b");
    struct half_record record = {.kind = HALF_RECORD_CHECK, .at_ms = 10, .due_ms = 20, .checks = 4};
    cr_assert(!half_record_stamp(&facts, &record, NULL, &stamped));
    cr_assert(!broker_entry_facts(rt_buf_bytes(&stamped), &facts));
    cr_assert(has(&facts, "half.record", "check 10 20 4") && has(&facts, "half.check", "4"));
    cr_assert(has(&facts, "a", "b") && proto_pulsar_entry_is_intact(&facts.parts));
    cr_assert(half_record_read(&facts, &record) && record.kind == HALF_RECORD_CHECK);
    cr_assert(record.at_ms == 10 && record.due_ms == 20 && record.checks == 4);
    cr_assert_eq(record.key.words[0], half_key_of(RT_BYTES_LITERAL("x")).words[0]);
    rt_buf_fini(&entry);
    rt_buf_fini(&stamped);
}

Test(halves_record, the_names_of_the_kinds_are_the_stored_format) {
    static const char *const stamps[HALF_KINDS] = {
        "prepared 5 0 0",    "check 5 0 0",    "parked 5 0 0", "late 5 0 0",   "commit 5 0 0",
        "earlyCommit 5 0 0", "rollback 5 0 0", "moved 5 0 0",  "repeat 5 0 0", "letter 5 0 0"};
    for (unsigned kind = 0; kind < HALF_KINDS; kind++) {
        struct rt_buf entry = {0};
        struct broker_entry_facts facts;
        struct half_record record = {.kind = (enum half_kind)kind, .at_ms = 5};
        half_record_write(RT_BYTES_LITERAL("x"), &record, &entry);
        cr_assert(!broker_entry_facts(rt_buf_bytes(&entry), &facts));
        cr_assert(has(&facts, "half.record", stamps[kind]));
        cr_assert(half_record_read(&facts, &record) && record.kind == kind);
        rt_buf_fini(&entry);
    }
}

Test(halves_record, a_wrong_stamp_is_none) {
    static const char *const stamps[] = {"",
                                         "commit",
                                         "commit 1 2",
                                         "commit 1 2 ",
                                         "commit -1 2 3",
                                         "other 1 2 3",
                                         "check 1 2 65536"};
    struct rt_buf entry = {0};
    struct half_record record;
    for (size_t i = 0; i < sizeof(stamps) / sizeof(*stamps); i++) {
        const struct broker_entry_facts facts =
            ENTRY(&entry, "half.id", "x", "half.record", stamps[i]);
        cr_assert(!half_record_read(&facts, &record), "%s", stamps[i]);
    }
    rt_buf_fini(&entry);
}

Test(halves_record, a_message_is_a_request_or_has_a_fault) {
    struct rt_buf entry = {0};
    struct half_message message = {.check_after_ms = 6};
    struct broker_entry_facts facts = ENTRY(&entry, "half.id", "x", "half.checkAfter", "soon");
    half_message_read(&facts, &message);
    cr_assert(!message.fault && message.has_wrong_check_after && message.check_after_ms == 6);
    facts = ENTRY(&entry, "half.id", "x", "half.checkAfter", "2s");
    half_message_read(&facts, &message);
    cr_assert(message.request == HALF_PREPARE && message.check_after_ms == 2000);
    facts = ENTRY(&entry, "half.id", "x", "half.end", "rollback");
    half_message_read(&facts, &message);
    cr_assert(!message.fault && message.request == HALF_ROLLBACK);
    facts.is_batch = true;
    half_message_read(&facts, &message);
    cr_assert_str_eq(message.fault, "unreadableBatch");
    facts = ENTRY(&entry, "half.id", "x", "half.end", "Commit");
    half_message_read(&facts, &message);
    cr_assert_str_eq(message.fault, "wrongVerdict");
    facts = ENTRY(&entry, "half.id", "", "half.end", "commit");
    half_message_read(&facts, &message);
    cr_assert_str_eq(message.fault, "noId");
    rt_buf_fini(&entry);
}
