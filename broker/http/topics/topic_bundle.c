#include "broker/http/topics/topic_bundle.h"

#include "broker/http/call/bundle_list.h"

static void on_bundles_read(struct admin_call *call, rt_err err) {
    struct broker_name name;
    struct broker_range range = {0, 0};
    char text[BROKER_RANGE_TEXT_SIZE];
    if (err) return admin_refuse_err(call, err, "Namespace not found");
    if (!admin_topic_require(call, &name)) return;
    if (!broker_bundle_of(call->body, broker_bundle_hash(name.full), &range))
        return admin_refuse(call, 500, "The record of the namespace has invalid bundle boundaries");
    broker_range_print(&range, text);
    admin_reply_text(call, 200, text);
}

void admin_get_topic_bundle(struct admin_call *call) {
    struct broker_name name;
    if (admin_topic_require(call, &name)) admin_bundles_read(call, on_bundles_read);
}
