# Objects in buckets and folders.
gem_library(gem_broker_objects
    SOURCES aws_region.c azure.c
        credentials.c credentials_google.c credentials_local.c credentials_profile.c credentials_role.c
        folder.c folder_driver.c operations.c profile.c request.c s3.c
        store.c text.c upload.c web.c xml.c
    DEPENDS gem_broker_base gem_runtime gem::expat)
