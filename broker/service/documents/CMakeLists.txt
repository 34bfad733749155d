# What a listener stores for a namespace.
gem_library(gem_broker_documents
    SOURCES edit.c folder.c folder_erase.c folder_list.c snapshot.c watch.c
    DEPENDS gem_broker_manage gem_broker_service gem_broker_auth gem_runtime)
