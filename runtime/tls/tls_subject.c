// Prints names in certificates as text, in the RFC 2253 form of Java's X500Principal.getName, since
// operators write that form into the ACLs of ZooKeeper (scheme x509).
//
//   CN=client,OU=R\+D,O=Acme   last component first; multi-valued components joined by +
//   1.2.840.113549.1.9.1=#1603613a62   types without a keyword: OID and DER value in hex
#include <arpa/inet.h>
#include <openssl/objects.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>

#include "runtime/tls/tls_private.h"
#include "runtime/tls/tls_trust.h"

static const char *keyword_of(const ASN1_OBJECT *type) {
    switch (OBJ_obj2nid(type)) {
    case NID_commonName: return "CN";
    case NID_countryName: return "C";
    case NID_localityName: return "L";
    case NID_stateOrProvinceName: return "ST";
    case NID_organizationName: return "O";
    case NID_organizationalUnitName: return "OU";
    case NID_streetAddress: return "STREET";
    case NID_domainComponent: return "DC";
    case NID_userId: return "UID";
    default: return NULL;
    }
}

static void text_print(struct rt_bytes text, struct rt_buf *out) {
    size_t first = 0, end = text.size;
    while (first < text.size && text.data[first] == ' ') first++;
    while (end > first && text.data[end - 1] == ' ') end--;
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        bool is_outer = i < first || i >= end;
        if (c == '\0') {
            rt_buf_print(out, "\\00");
            continue;
        }
        if (is_outer || strchr(",=+<>#;\"\\", c)) rt_buf_print(out, "\\");
        rt_buf_append(out, RT_BYTES(&c, 1));
    }
}

static void value_print(const ASN1_STRING *value, struct rt_buf *out) {
    uint8_t *text = NULL;
    int size = ASN1_STRING_to_UTF8(&text, value);
    if (size < 0) return;  // not a text type
    text_print(RT_BYTES(text, (size_t)size), out);
    OPENSSL_free(text);
}

static void unknown_attribute_print(const ASN1_OBJECT *type, const ASN1_STRING *value,
                                    struct rt_buf *out) {
    char number[128];
    int size = OBJ_obj2txt(number, sizeof(number), type, 1);
    if (size <= 0 || (size_t)size >= sizeof(number)) return;
    rt_buf_print(out, "%s=#", number);
    BIO *bio = BIO_new(BIO_s_mem());
    if (!bio) rt_panic("TLS: out of memory");
    ASN1_STRING_print_ex(bio, value, ASN1_STRFLGS_DUMP_ALL | ASN1_STRFLGS_DUMP_DER);
    char *hex = NULL;
    long hex_size = BIO_get_mem_data(bio, &hex);
    for (long i = 1; i < hex_size; i++) {  // skips the leading #
        char c = hex[i] >= 'A' && hex[i] <= 'F' ? (char)(hex[i] - 'A' + 'a') : hex[i];
        rt_buf_print(out, "%c", c);
    }
    BIO_free(bio);
}

static void entry_print(const X509_NAME_ENTRY *entry, struct rt_buf *out) {
    const ASN1_OBJECT *type = X509_NAME_ENTRY_get_object(entry);
    const ASN1_STRING *value = X509_NAME_ENTRY_get_data(entry);
    const char *keyword = keyword_of(type);
    if (!keyword) {
        unknown_attribute_print(type, value, out);
        return;
    }
    rt_buf_print(out, "%s=", keyword);
    value_print(value, out);
}

// Takes the last encoded common name, which is the first one in RFC 2253 order, as Pulsar does.
size_t rt_tls_common_name(const X509_NAME *subject, char *name, size_t size) {
    uint8_t *text = NULL;
    int at = -1, last = -1;
    while ((at = X509_NAME_get_index_by_NID(subject, NID_commonName, at)) >= 0) last = at;
    if (last < 0) return 0;
    int length =
        ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, last)));
    if (length < 0) return 0;
    bool is_whole = (size_t)length < size && !memchr(text, '\0', (size_t)length);
    if (is_whole) memcpy(name, text, (size_t)length);
    name[is_whole ? length : 0] = '\0';
    OPENSSL_free(text);
    return is_whole ? (size_t)length : 0;
}

void rt_tls_name_print(const X509_NAME *name, struct rt_buf *out) {
    int end = X509_NAME_entry_count(name);
    while (end > 0) {
        int first = end - 1, set = X509_NAME_ENTRY_set(X509_NAME_get_entry(name, first));
        while (first > 0 && X509_NAME_ENTRY_set(X509_NAME_get_entry(name, first - 1)) == set)
            first--;
        for (int i = first; i < end; i++) {
            entry_print(X509_NAME_get_entry(name, i), out);
            if (i + 1 < end) rt_buf_print(out, "+");
        }
        end = first;
        if (end > 0) rt_buf_print(out, ",");
    }
}

// A CERTIFICATE FOR OTHER HOSTS

// Appends a host name with unsafe bytes replaced, since the peer has chosen it, and it may reach a
// terminal.
static void host_append(struct rt_bytes host, struct rt_buf *out) {
    if (out->size) rt_buf_print(out, ", ");
    for (size_t i = 0; i < host.size; i++) {
        bool is_plain = host.data[i] >= ' ' && host.data[i] < 0x7f && host.data[i] != '"';
        rt_buf_print(out, "%c", is_plain ? host.data[i] : '?');
    }
}

// The common name counts only in a certificate without DNS names, and never for an IP address.
static void hosts_print(const X509 *cert, bool counts_common_name, struct rt_buf *out) {
    GENERAL_NAMES *names = X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);
    char text[256];
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        int type;
        const ASN1_STRING *value = GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(names, i), &type);
        if (type != GEN_DNS && type != GEN_IPADD) continue;
        struct rt_bytes name =
            RT_BYTES(ASN1_STRING_get0_data(value), (size_t)ASN1_STRING_length(value));
        counts_common_name &= type != GEN_DNS;
        if (type == GEN_DNS)
            host_append(name, out);
        else if ((name.size == 4 || name.size == 16) &&
                 inet_ntop(name.size == 4 ? AF_INET : AF_INET6, name.data, text, sizeof(text)))
            host_append(rt_bytes_of(text), out);
    }
    GENERAL_NAMES_free(names);
    if (counts_common_name && rt_tls_common_name(X509_get_subject_name(cert), text, sizeof(text)))
        host_append(rt_bytes_of(text), out);
}

void rt_tls_mismatch_print(SSL *ssl, const char *setting, char text[RT_TLS_REASON_SIZE]) {
    enum { HOST_MAX = 100, HOSTS_MAX = 120 };  // so that the remedy fits
    X509_VERIFY_PARAM *wanted = SSL_get0_param(ssl);
    const char *name = X509_VERIFY_PARAM_get0_host(wanted, 0);
    char *address = name ? NULL : X509_VERIFY_PARAM_get1_ip_asc(wanted);
    const char *host = name ? name : address;
    const X509 *cert = sk_X509_value(SSL_get_peer_cert_chain(ssl), 0);
    struct rt_buf hosts = {0};
    if (cert) hosts_print(cert, name != NULL, &hosts);
    if (!hosts.size) rt_buf_print(&hosts, "no %s", name ? "host" : "IP address");
    snprintf(text, RT_TLS_REASON_SIZE,
             "%s mismatch: the certificate is for %.*s%s, not for %.*s; add that name to it%s%s",
             name ? "hostname" : "IP address", HOSTS_MAX, (const char *)hosts.data,
             hosts.size > HOSTS_MAX ? "..." : "", HOST_MAX, host ? host : "this host",
             setting ? ", or turn the check off with " : "", setting ? setting : "");
    OPENSSL_free(address);
    rt_buf_fini(&hosts);
}

// THE PEER OF A CONNECTION

static const X509_NAME *peer_subject_of(const struct rt_conn *conn) {
    const X509 *certificate = rt_tls_peer_certificate(conn);
    return certificate ? X509_get_subject_name(certificate) : NULL;
}

size_t rt_conn_certified_name(const struct rt_conn *conn, char *name, size_t size) {
    const X509_NAME *subject = peer_subject_of(conn);
    name[0] = '\0';
    return subject ? rt_tls_common_name(subject, name, size) : 0;
}

bool rt_conn_certified_subject(const struct rt_conn *conn, struct rt_buf *subject) {
    const X509_NAME *name = peer_subject_of(conn);
    if (name) rt_tls_name_print(name, subject);
    return name != NULL;
}

bool rt_conn_certified_unit(const struct rt_conn *conn, struct rt_buf *unit) {
    const X509_NAME *subject = peer_subject_of(conn);
    int at = subject ? X509_NAME_get_index_by_NID(subject, NID_organizationalUnitName, -1) : -1;
    if (at < 0) return false;
    uint8_t *text = NULL;
    int size =
        ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
    if (size > 0) rt_buf_append(unit, RT_BYTES(text, (size_t)size));
    OPENSSL_free(text);
    return size >= 0;
}

bool rt_conn_certifies_host(const struct rt_conn *conn, const char *host) {
    enum { NO_ADDRESS = -2 };
    X509 *certificate = rt_tls_peer_certificate(conn);
    if (!certificate) return false;
    int matches = X509_check_ip_asc(certificate, host, 0);
    if (matches == NO_ADDRESS) matches = X509_check_host(certificate, host, strlen(host), 0, NULL);
    return matches == 1;
}
