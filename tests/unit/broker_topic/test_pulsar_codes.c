// The table from the core's refusals to Pulsar's codes.
#include <criterion/criterion.h>
#include <string.h>

#include "broker/types/pulsar_codes.h"

Test(broker_pulsar_codes, each_reason_has_a_code_and_a_name_of_its_own) {
    for (enum broker_reason reason = 1; reason < BROKER_REASONS; reason++) {
        cr_assert_not_null(broker_reason_name(reason), "reason %d", reason);
        cr_expect_neq(broker_pulsar_error(reason), PROTO_PULSAR_ERR_UNKNOWN_ERROR, "%s",
                      broker_reason_name(reason));
        for (enum broker_reason other = 0; other < reason; other++)
            cr_expect(strcmp(broker_reason_name(reason), broker_reason_name(other)) != 0);
    }
}

// A refusal that another broker has sent keeps its code when it is passed on.
Test(broker_pulsar_codes, a_code_leads_to_a_reason_that_has_this_code) {
    for (enum broker_reason reason = 0; reason < BROKER_REASONS; reason++) {
        enum proto_pulsar_server_error error = broker_pulsar_error(reason);
        cr_expect_eq(broker_pulsar_error(broker_pulsar_reason(error)), error);
    }
    cr_expect_eq(broker_pulsar_reason(PROTO_PULSAR_ERR_METADATA_ERROR), BROKER_REASON_NO_METADATA);
    cr_expect_eq(broker_pulsar_reason(PROTO_PULSAR_ERR_PRODUCER_BUSY), BROKER_REASON_PRODUCER_BUSY);
}

Test(broker_pulsar_codes, subscription_types_keep_their_names) {
    for (enum proto_pulsar_subscription_type type = 0; type <= PROTO_PULSAR_SUB_KEY_SHARED; type++)
        cr_expect_str_eq(broker_subscription_type_name(broker_pulsar_subscription_type(type)),
                         proto_pulsar_subscription_type_names[type].name);
}
