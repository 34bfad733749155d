#include "broker/service/manage/errors.h"

#include <assert.h>

static const int statuses[BROKER_MANAGE_ERRORS] = {[BROKER_MANAGE_OK] = 204,
                                                   [BROKER_MANAGE_BAD_NAME] = 412,
                                                   [BROKER_MANAGE_RESERVED_NAME] = 400,
                                                   [BROKER_MANAGE_MALFORMED] = 400,
                                                   [BROKER_MANAGE_INVALID] = 412,
                                                   [BROKER_MANAGE_BAD_PARTITIONS] = 406,
                                                   [BROKER_MANAGE_BAD_GROWTH] = 422,
                                                   [BROKER_MANAGE_UNSUPPORTED] = 405,
                                                   [BROKER_MANAGE_DENIED] = 401,
                                                   [BROKER_MANAGE_FORBIDDEN] = 403,
                                                   [BROKER_MANAGE_NOT_FOUND] = 404,
                                                   [BROKER_MANAGE_EXISTS] = 409,
                                                   [BROKER_MANAGE_WRONG_KIND] = 409,
                                                   [BROKER_MANAGE_LIMIT] = 412,
                                                   [BROKER_MANAGE_IN_USE] = 412,
                                                   [BROKER_MANAGE_REPLICATED] = 422,
                                                   [BROKER_MANAGE_ELSEWHERE] = 307,
                                                   [BROKER_MANAGE_CONFLICT] = 409,
                                                   [BROKER_MANAGE_BUSY] = 429,
                                                   [BROKER_MANAGE_UNAVAILABLE] = 503,
                                                   [BROKER_MANAGE_FAILED] = 500};

int broker_manage_status(enum broker_manage_error error) {
    assert(error < BROKER_MANAGE_ERRORS);
    return statuses[error];
}

enum broker_manage_error broker_manage_error_of_status(int status) {
    switch (status) {
    case 400: return BROKER_MANAGE_MALFORMED;
    case 401: return BROKER_MANAGE_DENIED;
    case 403: return BROKER_MANAGE_FORBIDDEN;
    case 404: return BROKER_MANAGE_NOT_FOUND;
    case 405: return BROKER_MANAGE_UNSUPPORTED;
    case 406: return BROKER_MANAGE_BAD_PARTITIONS;
    case 409: return BROKER_MANAGE_CONFLICT;
    case 412: return BROKER_MANAGE_INVALID;
    case 422: return BROKER_MANAGE_REPLICATED;
    case 429: return BROKER_MANAGE_BUSY;
    case 503: return BROKER_MANAGE_UNAVAILABLE;
    default: return status < 400 ? BROKER_MANAGE_UNAVAILABLE : BROKER_MANAGE_FAILED;
    }
}

enum broker_manage_error broker_manage_error_of_load(rt_err err) {
    bool may_pass = err == RT_ELOCKED || err == RT_EUNREACHABLE || err == RT_ETIMEDOUT ||
                    err == RT_EBUSY || err == RT_ERESET || err == RT_ECANCELED;
    if (err == RT_ENOTFOUND) return BROKER_MANAGE_NOT_FOUND;
    if (err == RT_EACCESS) return BROKER_MANAGE_LIMIT;
    return may_pass ? BROKER_MANAGE_UNAVAILABLE : BROKER_MANAGE_FAILED;
}
