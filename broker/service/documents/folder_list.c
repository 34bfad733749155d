#include "broker/records/tree_walk.h"
#include "broker/service/documents/folder.h"

enum { NAMESPACE_DEPTH = 2 };

struct folder_search {
    struct broker_folder_list *list;  // NULL: abandoned
    struct broker_service *service;
    struct meta_record_op op;
    struct rt_arena arena;
    struct broker_tree_walk tree;
};

static void search_end(struct folder_search *search, rt_err err) {
    struct broker_service *service = search->service;
    struct broker_folder_list *list = search->list;
    broker_tree_walk_fini(&search->tree);
    rt_arena_fini(&search->arena);
    rt_free(search);
    if (list) {
        list->search = NULL;
        list->done(list, err);
    }
    broker_service_unref(service);
}

static void on_tenants_or_spaces_listed(struct meta_record_op *op, rt_err err) {
    struct folder_search *search = rt_container_of(op, struct folder_search, op);
    struct broker_tree_walk *tree = &search->tree;
    if (!search->list || (err && err != RT_ENOTFOUND)) return search_end(search, err);
    if (!err) broker_tree_walk_descend(tree, op);
    while (broker_tree_walk_next(tree)) {
        if (tree->depth < NAMESPACE_DEPTH)
            return meta_record_list(broker_service_records(search->service), op,
                                    rt_bytes_of(tree->path), &search->arena, NULL,
                                    on_tenants_or_spaces_listed);
        search->list->found(search->list,
                            rt_bytes_of(tree->path + strlen(BROKER_FOLDERS_PATH "/")));
    }
    search_end(search, RT_OK);
}

void broker_folder_list_start(struct broker_folder_list *list, struct broker_service *service) {
    struct folder_search *search = list->search = RT_NEW(struct folder_search);
    search->list = list;
    search->service = service;
    broker_service_ref(service);
    broker_tree_walk_begin(&search->tree, BROKER_FOLDERS_PATH);
    meta_record_list(broker_service_records(service), &search->op,
                     RT_BYTES_LITERAL(BROKER_FOLDERS_PATH), &search->arena, NULL,
                     on_tenants_or_spaces_listed);
}

void broker_folder_list_abandon(struct broker_folder_list *list) {
    if (!list->search) return;
    list->search->list = NULL;
    meta_record_cancel(&list->search->op);
    list->search = NULL;
}
