// The order of responses on a connection.
#include "proto/kafka/session.h"
#include "tests/sim/kafka/client.h"

Test(sim_kafka_connections, pipelined_requests_are_answered_in_order) {
    static const char *const flags[] = {SIM_KAFKA_FLAGS, NULL};
    const struct proto_kafka_api_versions_request request = {
        .client_software_name = RT_BYTES_LITERAL("test"),
        .client_software_version = RT_BYTES_LITERAL("1")};
    struct sim_kafka_client client = {0};
    cluster_open(1, flags);
    for (int version = 0; version <= 4; version++)
        sim_kafka_send(&client, &proto_kafka_api_versions_api, version, &request);
    for (int version = 0; version <= 4; version++) {
        const struct proto_kafka_api_versions_response *response = sim_kafka_receive(&client);
        cr_assert(response && !response->error_code && response->api_keys_count);
    }
    sim_kafka_close(&client);
    cluster_close();
}
