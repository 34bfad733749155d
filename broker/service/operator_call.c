#include "broker/service/operator_call.h"

void broker_operator_door_open(struct broker_operator_door *door, struct broker_service *service) {
    rt_list_push_back(&service->operator_doors, &door->link);
}

void broker_operator_door_close(struct broker_operator_door *door) {
    rt_list_remove(&door->link);
}

struct broker_operator_door *broker_operator_door_find(struct broker_service *service,
                                                       const char *listener) {
    rt_list_each (node, &service->operator_doors) {
        struct broker_operator_door *door =
            rt_container_of(node, struct broker_operator_door, link);
        if (strcmp(door->listener, listener) == 0) return door;
    }
    return NULL;
}

bool broker_operator_call_start(struct broker_operator_call *call, struct broker_service *service,
                                const char *listener) {
    struct broker_operator_door *door = broker_operator_door_find(service, listener);
    if (door) door->run(door, call);
    return door != NULL;
}
