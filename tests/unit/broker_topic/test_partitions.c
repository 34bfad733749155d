#include <criterion/criterion.h>

#include "broker/records/partitions.h"

Test(broker_partitions, partition_count_and_deletion_are_read_from_json) {
    static const char text[] =
        "{\"properties\":{\"partitions\":\"7\"},\"partitions\": 3,\"deleted\" : true}";
    struct broker_partitions found = broker_partitions_read(rt_bytes_of(text));
    cr_expect(found.count == 3 && found.is_deleted);
    found = broker_partitions_read(RT_BYTES_LITERAL("{\"partitions\":-1}"));
    cr_expect(found.count == 0 && !found.is_deleted);
    cr_expect_eq(broker_partitions_read(RT_BYTES_LITERAL("nonsense")).count, 0);
    cr_expect_eq(broker_partitions_read(RT_BYTES_LITERAL("")).count, 0);
}

Test(broker_partitions, the_record_of_a_shadow_topic_names_the_source_of_each_partition) {
    static const char text[] =
        "{\"partitions\":3,\"properties\":{\"PULSAR.SHADOW_SOURCE\":\"persistent://t/n/a\"}}";
    struct rt_buf source = {0};
    broker_partitions_shadow_source(RT_BYTES_LITERAL("{\"partitions\":3}"), 2, &source);
    cr_expect_eq(source.size, 0);
    broker_partitions_shadow_source(rt_bytes_of(text), 2, &source);
    cr_expect(
        rt_bytes_equal(rt_buf_bytes(&source), RT_BYTES_LITERAL("persistent://t/n/a-partition-2")));
    rt_buf_fini(&source);
}

Test(broker_partitions, partition_uses_the_record_of_its_partitioned_topic) {
    struct broker_name name;
    struct rt_buf path = {0};
    cr_assert_eq(broker_name_parse(RT_BYTES_LITERAL("persistent://t/n/a b-partition-12"), &name),
                 RT_OK);
    broker_partitions_path(&name, &path);
    cr_expect(rt_bytes_equal(rt_buf_bytes(&path),
                             RT_BYTES_LITERAL("/admin/partitioned-topics/t/n/persistent/a+b")));
    rt_buf_clear(&path);
    cr_assert_eq(broker_name_parse(RT_BYTES_LITERAL("non-persistent://t/n/a"), &name), RT_OK);
    broker_partitions_path(&name, &path);
    cr_expect(rt_bytes_equal(rt_buf_bytes(&path),
                             RT_BYTES_LITERAL("/admin/partitioned-topics/t/n/non-persistent/a")));
    rt_buf_fini(&path);
}
