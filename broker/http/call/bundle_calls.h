// Requests about one bundle or all bundles of a namespace. Each broker handles the bundles that it
// owns.
#ifndef GEMINGA_BROKER_HTTP_CALL_BUNDLE_CALLS_H
#define GEMINGA_BROKER_HTTP_CALL_BUNDLE_CALLS_H

#include "broker/http/call/bundle_list.h"
#include "broker/http/call/forward.h"
#include "broker/http/call/redirect.h"

struct admin_bundle_calls {
    struct admin_search search;  // private
    struct admin_forward forward;
    struct broker_range range;
    size_t at;
    admin_handler *here;
};

// Call it after admin_bundles_read. Forwards the request to the owners of other bundles, one after
// the other, then continues with `here` for the bundles of this broker. If the path has a :bundle,
// the call is redirected to its owner instead.
void admin_bundle_calls(struct admin_call *call, struct admin_bundle_calls *shares,
                        admin_handler *here);

#endif
