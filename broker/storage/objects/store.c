#include <assert.h>

#include "broker/storage/objects/control.h"
#include "broker/storage/objects/store.h"
#include "broker/storage/objects/text.h"

static const struct object_driver *const drivers[] = {&object_driver_aliyun, &object_driver_aws,
                                                      &object_driver_s3,     &object_driver_azure,
                                                      &object_driver_google, &object_driver_folder};

enum { TIMEOUT_DEFAULT_MS = 30000 };

static const struct object_driver *driver_find(const char *name) {
    for (size_t i = 0; name && i < sizeof(drivers) / sizeof(drivers[0]); i++) {
        if (text_equal(drivers[i]->name, name)) return drivers[i];
    }
    return NULL;
}

rt_err object_store_open(struct rt_loop *loop, const struct object_store_settings *settings,
                         struct object_store **store, struct rt_why *why) {
    const struct object_driver *driver = driver_find(settings->driver);
    if (!driver) {
        return rt_why_set(why, RT_EUNSUPPORTED, "'%s' is not a driver for object storage",
                          settings->driver ? settings->driver : "");
    }
    if (settings->part_bytes > 0 && settings->part_bytes < OBJECT_PART_MIN) {
        return rt_why_set(why, RT_EINVAL, "parts of %zu bytes are too small, the minimum is %d",
                          settings->part_bytes, (int)OBJECT_PART_MIN);
    }
    struct object_store *made = RT_NEW(struct object_store);
    made->machine = rt_loop_machine(loop);
    made->loop = loop;
    made->driver = driver;
    made->part_bytes = settings->part_bytes ? settings->part_bytes : OBJECT_PART_DEFAULT;
    made->wait_timeout_ns =
        (settings->wait_timeout_ms ? settings->wait_timeout_ms : TIMEOUT_DEFAULT_MS) * RT_NS_PER_MS;
    rt_list_init(&made->requests);
    rt_err err = driver->open(made, settings, why);
    if (err) {
        rt_free(made->bucket);
        rt_free(made);
        return rt_why_prefix(why, err, "%s", driver->name);
    }
    *store = made;
    return RT_OK;
}

void object_store_cancel_all(struct object_store *store) {
    rt_list_each_safe (link, &store->requests) {
        struct object_request *request = rt_container_of(link, struct object_request, link);
        if (!request->canceled) object_request_cancel(request);
    }
}

void object_store_close(struct object_store *store, struct rt_task *closed) {
    assert(rt_loop_is_current(store->loop) && !store->closed);
    store->closed = closed;
    rt_list_each_safe (link, &store->requests) {
        object_request_cancel(rt_container_of(link, struct object_request, link));
    }
    object_store_close_if_idle(store);
}
