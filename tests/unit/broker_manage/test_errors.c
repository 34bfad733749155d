// The errors of managing topics, as statuses of the admin API and as reasons of the core.
#include <criterion/criterion.h>

#include "broker/service/manage/errors.h"

Test(broker_manage_errors, an_error_of_another_broker_keeps_its_status) {
    for (enum broker_manage_error error = BROKER_MANAGE_BAD_NAME; error < BROKER_MANAGE_ERRORS;
         error++) {
        int status = broker_manage_status(error);
        if (error == BROKER_MANAGE_ELSEWHERE) continue;
        cr_expect_geq(status, 400, "error %d", (int)error);
        cr_expect_eq(broker_manage_status(broker_manage_error_of_status(status)), status);
    }
    cr_expect_eq(broker_manage_error_of_status(307), BROKER_MANAGE_UNAVAILABLE);
    cr_expect_eq(broker_manage_error_of_status(502), BROKER_MANAGE_FAILED);
}

Test(broker_manage_errors, a_topic_that_cannot_be_loaded_is_not_reported_as_missing) {
    static const rt_err passing[] = {RT_ETIMEDOUT, RT_EUNREACHABLE, RT_ECANCELED, RT_ELOCKED};
    for (size_t i = 0; i < sizeof(passing) / sizeof(passing[0]); i++)
        cr_expect_eq(broker_manage_error_of_load(passing[i]), BROKER_MANAGE_UNAVAILABLE);
    cr_expect_eq(broker_manage_error_of_load(RT_ECORRUPT), BROKER_MANAGE_FAILED);
    cr_expect_eq(broker_manage_error_of_load(RT_ENOTFOUND), BROKER_MANAGE_NOT_FOUND);
}
