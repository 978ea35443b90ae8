# Adds mTLS and ACLs to compose.yaml, using a directory created by deploy/certificates.sh. See docs/containers.md.
x-node: &node
  group_add: ["${CERTIFICATES_GROUP:?the number of the group that may read the keys}"]
  environment:
    LOQUETD_CERT: /etc/loquet/tls/cert.pem
    LOQUETD_KEY: /etc/loquet/tls/key.pem
    LOQUETD_CA: /etc/loquet/tls/ca.pem
    LOQUETD_RIGHTS: /etc/loquet/tls/rights
    LOQUETD_REVOKED: /etc/loquet/tls/revoked.pem

services:
  node1:
    <<: *node
    volumes: ["${CERTIFICATES:?the whole path of the folder of certificates}/node1:/etc/loquet/tls:ro"]
  node2:
    <<: *node
    volumes: ["${CERTIFICATES:?the whole path of the folder of certificates}/node2:/etc/loquet/tls:ro"]
  node3:
    <<: *node
    volumes: ["${CERTIFICATES:?the whole path of the folder of certificates}/node3:/etc/loquet/tls:ro"]
