# The schema registry with Confluent's REST API.

# The Protobuf files that need no reference are embedded in the program, so it needs no files at run time.
set(arrays "")
set(rows "")
foreach(folder IN ITEMS protobuf type)
    string(TOUPPER "GEMINGA_GOOGLE_${folder}_FILES" root)
    file(GLOB names RELATIVE "${${root}}" "${${root}}/google/${folder}/*.proto")
    foreach(name IN LISTS names)
        string(MAKE_C_IDENTIFIER "${name}" array)
        string(APPEND arrays "static const unsigned char ${array}[] = {\n#embed \"${${root}}/${name}\" suffix(,)\n0};\n")
        string(APPEND rows "    {\"${name}\", (const char *)${array}},\n")
    endforeach()
endforeach()
set(packaged_source "${CMAKE_CURRENT_BINARY_DIR}/packaged_files.c")
file(CONFIGURE OUTPUT "${packaged_source}" @ONLY CONTENT [[
#include "broker/listeners/registry/formats/protobuf.h"

@arrays@
const struct registry_pb_file registry_pb_packaged_files[] = {
@rows@    {0}};
]])

gem_library(gem_broker_registry_formats
    SOURCES formats/avro_schema.c formats/json_compare.c formats/json_schema.c formats/json_text.c formats/json_unevaluated.c
        formats/protobuf_compare.c formats/protobuf_descriptor.c formats/protobuf_link.c formats/protobuf_meaning.c
        formats/protobuf_option_encode.c formats/protobuf_options.c formats/protobuf_parse.c formats/protobuf_print.c
        formats/protobuf_schema.c formats/protobuf_tokens.c formats/protobuf_value.c formats/schema.c formats/uri.c
        "${packaged_source}"
    DEPENDS gem_broker_avro gem_broker_base gem_proto gem_runtime gem::jansson)
gem_library(gem_broker_registry
    SOURCES call.c decoding.c deleting.c listener.c matching.c model.c operating.c port.c reading.c registering.c replication.c routes.c
        settings.c store.c
    DEPENDS gem_broker_registry_formats gem_broker_definitions gem_broker_documents gem_broker_manage gem_broker_net gem_broker_service gem_broker_config gem_runtime)
