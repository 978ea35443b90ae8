# Adds mTLS and ACLs to compose.yaml, using a directory created by deploy/certificates.sh. See docs/containers.md.
x-node: &node
  group_add: ["${CERTIFICATES_GROUP:?set it to the ID of the group that can read the keys}"]
  environment:
    LOQUETD_CERT: /etc/loquet/tls/cert.pem
    LOQUETD_KEY: /etc/loquet/tls/key.pem
    LOQUETD_CA: /etc/loquet/tls/ca.pem
    LOQUETD_RIGHTS: /etc/loquet/tls/rights
    LOQUETD_REVOKED: /etc/loquet/tls/revoked.pem
    # Per certificate name, so that one leaking service cannot exhaust the limits for all.
    LOQUETD_LOCK_QUOTA: "10000"
    LOQUETD_CONNECTION_QUOTA: "1000"

services:
  node1:
    <<: *node
    volumes: ["${CERTIFICATES:?set it to the absolute path of the certificate directory}/node1:/etc/loquet/tls:ro"]
  node2:
    <<: *node
    volumes: ["${CERTIFICATES:?set it to the absolute path of the certificate directory}/node2:/etc/loquet/tls:ro"]
  node3:
    <<: *node
    volumes: ["${CERTIFICATES:?set it to the absolute path of the certificate directory}/node3:/etc/loquet/tls:ro"]
