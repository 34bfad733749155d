// The records of groups: golden bytes, round trips and truncations.
#include <criterion/criterion.h>

#include "broker/listeners/kafka/groups/classic/record.h"
#include "broker/service/groups/formats.h"

#define BE32(last) "\0\0\0" last
#define BE64(last) "\0\0\0\0" BE32(last)

static void expect_bytes(struct rt_buf *buf, struct rt_bytes golden) {
    cr_assert(rt_bytes_equal(rt_buf_bytes(buf), golden));
    rt_buf_clear(buf);
}

Test(kafka_group_formats, a_key_takes_any_bytes_in_its_names) {
    const struct rt_bytes golden = RT_BYTES_LITERAL("ogeminga.x/y a+%FF %00t");
    struct rt_buf scratch = {0}, out = {0};
    struct coord_record_key key;
    cr_assert(coord_record_key_decode(golden, &scratch, &key));
    cr_assert(key.section == COORD_SECTION_OFFSETS &&
              rt_bytes_equal(key.space, rt_bytes_of("geminga.x/y")));
    cr_assert(rt_bytes_equal(key.group, rt_bytes_of("a \xff")) &&
              rt_bytes_equal(key.name, RT_BYTES_LITERAL("\0t")));
    coord_record_key_encode(&key, &out);
    expect_bytes(&out, golden);
    cr_assert(!coord_record_key_decode(rt_bytes_of("za/b g n"), &scratch, &key));
    cr_assert(!coord_record_key_decode(rt_bytes_of("oa/b g"), &scratch, &key));
    rt_buf_fini(&scratch);
    rt_buf_fini(&out);
}

Test(kafka_group_formats, a_pending_offset_has_these_bytes) {
    const struct rt_bytes name = RT_BYTES_LITERAL(BE64("\1") BE64("\2") BE32("\3") "t");
    struct rt_bytes value = RT_BYTES_LITERAL("\1abcdefghijklmnop" BE64("\4") BE32("\5") BE64("\6")
                                                 BE64("\7") "\1m" BE64("\10") "\0\11\2tx");
    struct coord_offset offset;
    struct rt_buf out = {0};
    cr_assert(coord_offset_decode(COORD_SECTION_PENDING, name, value, &offset));
    cr_assert(offset.txn.least == 2 && offset.partition == 3 && offset.offset == 4 &&
              offset.order == 7 && offset.producer_epoch == 9);
    coord_offset_name_encode(&offset, COORD_SECTION_PENDING, &out);
    expect_bytes(&out, name);
    coord_offset_value_encode(&offset, COORD_SECTION_PENDING, &out);
    expect_bytes(&out, value);
    while (value.size--)
        cr_assert(!coord_offset_decode(COORD_SECTION_PENDING, name, value, &offset));
    rt_buf_fini(&out);
}

Test(kafka_group_formats, a_classic_group_has_these_bytes) {
    struct rt_bytes value = RT_BYTES_LITERAL("\1" BE32("\7") "\1t\1p\1m\1m\1i\1c\1h\2as" BE32("\5")
                                                 BE32("\6") "\1\1p\1x");
    struct kafka_classic group = {0};
    struct rt_buf out = {0};
    cr_assert(kafka_classic_decode(&group, value));
    cr_assert(group.generation == 7 &&
              group.leader == kafka_classic_member_by_instance_id(&group, rt_bytes_of("i")));
    cr_assert(group.leader && group.leader->profile.session_ms == 5 &&
              group.leader->assignment.size == 2);
    kafka_classic_encode(&group, &out);
    expect_bytes(&out, value);
    while (value.size--) cr_assert(!kafka_classic_decode(&group, value));
    rt_buf_fini(&out);
}
