#include "broker/types/admin_reply.h"

#include <string.h>

#include "runtime/json/json.h"

bool broker_reply_says_missing(int status, struct rt_bytes body) {
    json_t *answer = NULL;
    if (status != 404 || rt_json_parse(body, &answer, NULL)) return false;
    const char *reason = json_string_value(json_object_get(answer, "reason"));
    bool is_missing = reason && *reason && strcmp(reason, BROKER_NO_ROUTE) != 0;
    json_decref(answer);
    return is_missing;
}
