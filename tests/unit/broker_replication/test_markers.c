#include <criterion/criterion.h>
#include <stdio.h>

#include "broker/features/replication/markers.h"

// Golden entries of docs/protocols/pulsar-geo-replication.md, 15.
static void expect(const struct replication_marker *marker, const char *to, const char *hex) {
    struct rt_buf entry = {0};
    char text[512] = "";
    replication_marker_encode(marker, rt_bytes_of(to), UINT64_C(1700000000000), &entry);
    for (size_t i = 0; i < entry.size; i++) snprintf(text + 2 * i, 3, "%02x", entry.data[i]);
    cr_expect_str_eq(text, hex);
    struct proto_pulsar_entry parts;
    struct replication_marker found;
    cr_assert(!proto_pulsar_entry_decode(rt_buf_bytes(&entry), &parts));
    cr_assert(!replication_marker_decode(marker->type, parts.payload, &found));
    cr_expect(rt_bytes_equal(found.id, marker->id) && found.count == marker->count);
    cr_expect(rt_bytes_equal(found.source, marker->source));
    cr_expect(found.local.ledger == marker->local.ledger);
    for (size_t i = 0; i < found.count; i++)
        cr_expect(found.positions[i].position.entry == marker->positions[i].position.entry);
    for (size_t size = 1; size < parts.payload.size; size++)  // truncated ones do no harm
        RT_IGNORE(
            replication_marker_decode(marker->type, RT_BYTES(parts.payload.data, size), &found));
    rt_buf_fini(&entry);
}

Test(broker_replication_markers, entries_equal_those_of_apache) {
    struct replication_marker marker = {
        .type = REPLICATION_REQUEST, .id = RT_BYTES_LITERAL("s1"), .source = RT_BYTES_LITERAL("A")};
    expect(&marker, "",
           "0e016dc1a2f10000001b0a0d70756c7361722e6d61726b657210001880d095ffbc31a0010a0a02733112014"
           "1");
    marker = (struct replication_marker){.type = REPLICATION_RESPONSE,
                                         .id = RT_BYTES_LITERAL("s1"),
                                         .positions = {{RT_BYTES_LITERAL("B"), {5, 7}}},
                                         .count = 1};
    expect(&marker, "A",
           "0e0154a526b70000001e0a0d70756c7361722e6d61726b657210001880d095ffbc313a0141a0010b0a02733"
           "112090a0142120408051007");
    marker.type = REPLICATION_SNAPSHOT;
    marker.local = (struct proto_ml_position){3, 9};
    expect(&marker, "A",
           "0e01771ed0f00000001e0a0d70756c7361722e6d61726b657210001880d095ffbc313a0141a0010c0a02733"
           "11204080310091a090a0142120408051007");
    marker.type = REPLICATION_UPDATE;
    marker.local = (struct proto_ml_position){0, 0};
    marker.id = RT_BYTES_LITERAL("sub");
    expect(&marker, "",
           "0e01d1ad795b0000001b0a0d70756c7361722e6d61726b657210001880d095ffbc31a0010d0a03737562120"
           "90a0142120408051007");
}

Test(broker_replication_markers, a_position_keeps_the_date_of_its_ledger) {
    struct replication_marker found,
        marker = {.type = REPLICATION_UPDATE,
                  .id = RT_BYTES_LITERAL("s"),
                  .positions = {{RT_BYTES_LITERAL("B"), {-1, -1}}, {RT_BYTES_LITERAL("C"), {5, 7}}},
                  .ledger_ms = {0, 1700000000000},
                  .count = 2};
    struct proto_pulsar_entry parts;
    struct rt_buf entry = {0};
    replication_marker_encode(&marker, RT_BYTES(NULL, 0), 1, &entry);
    cr_assert(!proto_pulsar_entry_decode(rt_buf_bytes(&entry), &parts));
    cr_assert(!replication_marker_decode(marker.type, parts.payload, &found));
    cr_expect(found.count == 2 && found.positions[0].position.ledger == -1);
    cr_expect(found.ledger_ms[0] == 0 && found.ledger_ms[1] == 1700000000000);
    rt_buf_fini(&entry);
}
