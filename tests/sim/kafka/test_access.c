// What the permissions of a request with many topics cost.
#include "broker/auth/auth.h"
#include "proto/kafka/errors.h"
#include "tests/sim/kafka/client.h"
#include "tests/sim/service/tokens.h"

static unsigned permits_asked;
static struct sim_kafka_client client;

__typeof__(broker_permit_ask) __real_broker_permit_ask, __wrap_broker_permit_ask;

void __wrap_broker_permit_ask(struct broker_permit *permit, struct meta_records *records,
                              broker_permit_done_fn *done) {
    permits_asked++;
    __real_broker_permit_ask(permit, records, done);
}

static void begin(void) {
    static const char *const flags[] = {SIM_KAFKA_FLAGS, TOKEN_FLAGS, "--anonymousUserRole=guest",
                                        NULL};
    cluster_open(1, flags);
    cluster.token = ADMIN_TOKEN;
}

static void end(void) {
    sim_kafka_close(&client);
    cluster_close();
}

static void guest_permit(const char *method) {
    cr_assert_eq(cluster_admin(0, method, "/admin/v2/namespaces/public/default/permissions/guest",
                               "[\"consume\"]"),
                 204);
    cluster_pass_ms(1000);
}

// The topics are named by the prefixes in turn, and their numbers.
static const struct proto_kafka_metadata_response_topic *topics_ask(const char *const *prefixes,
                                                                    size_t prefix_count,
                                                                    size_t count) {
    const struct proto_kafka_metadata_request request = {
        .topics = PROTO_KAFKA_NEW(&client.arena, metadata_request_topic, count),
        .topics_count = count};
    for (size_t i = 0; i < count; i++)
        request.topics[i].name =
            rt_bytes_of(rt_arena_print(&client.arena, "%s%zu", prefixes[i % prefix_count], i));
    const struct proto_kafka_metadata_response *response =
        SIM_KAFKA_CALL(&client, metadata, 9, &request);
    cr_assert(response && response->topics_count == count);
    return response->topics;
}

static void expect_many(int16_t error) {
    enum { TOPICS = 600 };
    permits_asked = 0;
    const struct proto_kafka_metadata_response_topic *topics =
        topics_ask((const char *const[]){"t"}, 1, TOPICS);
    for (size_t i = 0; i < TOPICS; i++) cr_assert_eq(topics[i].error_code, error);
    cr_assert_lt(permits_asked, 10);
}

Test(sim_kafka_access, topics_of_one_namespace_share_the_reads_of_its_records) {
    begin();
    expect_many(PROTO_KAFKA_TOPIC_AUTHORIZATION_FAILED);
    guest_permit("POST");
    expect_many(PROTO_KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    guest_permit("DELETE");
    expect_many(PROTO_KAFKA_TOPIC_AUTHORIZATION_FAILED);
    end();
}

Test(sim_kafka_access, the_records_of_one_namespace_decide_nothing_about_another) {
    static const char *const prefixes[] = {"t", "public/other/t", "t", "other/default/t"};
    begin();
    guest_permit("POST");
    const struct proto_kafka_metadata_response_topic *topics = topics_ask(prefixes, 4, 5);
    for (size_t i = 0; i < 5; i++)
        cr_assert_eq(topics[i].error_code, i % 2 ? PROTO_KAFKA_TOPIC_AUTHORIZATION_FAILED
                                                 : PROTO_KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    end();
}

Test(sim_kafka_access, topics_without_partitions_count_for_the_limit_of_a_request) {
    enum { TOPICS = 100001 };
    begin();
    const struct proto_kafka_list_offsets_request listing = {
        .topics = PROTO_KAFKA_NEW(&client.arena, list_offsets_request_topic, TOPICS),
        .topics_count = TOPICS};
    const struct proto_kafka_delete_records_request deletion = {
        .topics = PROTO_KAFKA_NEW(&client.arena, delete_records_request_topic, TOPICS),
        .topics_count = TOPICS};
    cr_assert_null(SIM_KAFKA_CALL(&client, list_offsets, 7, &listing));
    cr_assert_null(SIM_KAFKA_CALL(&client, delete_records, 2, &deletion));
    end();
}
