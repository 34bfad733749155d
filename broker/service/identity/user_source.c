#include "broker/service/identity/user_source.h"

#include "broker/auth/auth.h"
#include "broker/auth/tables/user_mirror.h"
#include "broker/service/rpc/remote.h"
#include "broker/service/service.h"

static void user_mirror_call_serve(struct broker_remote_request *request) {
    static const struct broker_refusal refusal = {
        BROKER_REASON_NOT_READY, "The call is malformed, or the broker does not know the users"};
    struct rt_buf answer = {0};
    rt_err err = broker_user_mirror_serve(broker_auth_tables(request->service->auth),
                                          request->bytes, &answer);
    broker_remote_answer(request, err ? &refusal : NULL, rt_buf_bytes(&answer));
    rt_buf_fini(&answer);
}

void broker_user_source_serve(struct broker_service *service) {
    static const struct broker_remote_handler handler = {.name = BROKER_USER_MIRROR_HANDLER,
                                                         .run = user_mirror_call_serve};
    broker_remote_handler_add(service, &handler);
}
