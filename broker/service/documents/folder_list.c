#include "broker/service/documents/folder.h"
#include "meta/client/records.h"

struct folder_search {
    struct broker_folder_list *list;  // NULL: abandoned
    struct broker_service *service;
    struct meta_record_op op;
    struct rt_arena arena;
    const struct rt_bytes *tenants;
    size_t tenants_left;
    const char *tenant;  // that is being listed; NULL: the tenants themselves are
};

static void search_end(struct folder_search *search, rt_err err) {
    struct broker_service *service = search->service;
    struct broker_folder_list *list = search->list;
    rt_arena_fini(&search->arena);
    rt_free(search);
    if (list) {
        list->search = NULL;
        list->done(list, err);
    }
    broker_service_unref(service);
}

static void on_names(struct meta_record_op *op, rt_err err) {
    struct folder_search *search = rt_container_of(op, struct folder_search, op);
    size_t count = err ? 0 : op->name_count;
    if (!search->list || (err && err != RT_ENOTFOUND)) return search_end(search, err);
    if (!search->tenant) {
        search->tenants = op->names;
        search->tenants_left = count;
    }
    for (size_t i = 0; search->tenant && i < count; i++) {
        const char *space = rt_arena_print(&search->arena, "%s/%.*s", search->tenant,
                                           (int)op->names[i].size, (const char *)op->names[i].data);
        search->list->found(search->list, rt_bytes_of(space));
    }
    if (!search->tenants_left) return search_end(search, RT_OK);
    search->tenant = rt_arena_text(&search->arena, search->tenants[--search->tenants_left]);
    const char *path = rt_arena_print(&search->arena, BROKER_FOLDERS_PATH "/%s", search->tenant);
    meta_record_list(broker_service_records(search->service), op, rt_bytes_of(path), &search->arena,
                     NULL, on_names);
}

void broker_folder_list_start(struct broker_folder_list *list, struct broker_service *service) {
    struct folder_search *search = list->search = RT_NEW(struct folder_search);
    search->list = list;
    search->service = service;
    broker_service_ref(service);
    meta_record_list(broker_service_records(service), &search->op,
                     RT_BYTES_LITERAL(BROKER_FOLDERS_PATH), &search->arena, NULL, on_names);
}

void broker_folder_list_abandon(struct broker_folder_list *list) {
    if (!list->search) return;
    list->search->list = NULL;
    meta_record_cancel(&list->search->op);
    list->search = NULL;
}
