# Certificates, handshakes and encrypted streams, for all ports.
add_library(lq_tls STATIC
    lq_certificate.c lq_client_expiry.c lq_crl.c lq_distinguished_name.c lq_expiry.c lq_handshaker.c
    lq_handshaker_thread.c lq_name_constraints.c lq_pem.c lq_revocation_record.c lq_revoked_subjects.c lq_tls.c
    lq_tls_advice.c lq_tls_files.c lq_tls_handshake.c lq_tls_reload.c lq_tls_shared_state.c lq_trust_path.c
    lq_trust_store.c lq_trust_store_load.c)
target_include_directories(lq_tls PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(lq_tls PUBLIC lq_base lq_bearer PkgConfig::GNUTLS Threads::Threads PRIVATE lq_unistring)
