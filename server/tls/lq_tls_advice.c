/* A cause reaches the log as text, from the handshake thread, the peer links and both HTTP servers,
 * so its remedy is found by a phrase. The security tests fail on a refusal that has no remedy. */
#include "lq_tls_advice.h"

#include <stddef.h>
#include <string.h>

#define PHRASES_MAX 4

/* The first match applies. */
static const struct {
    const char *phrases[PHRASES_MAX];
    const char *advice;
} remedies[] = {
    {{"rejected this server's certificate as expired"},
     "check the date on the other side; if it is right, renew this server's certificate "
     "(loquet-setup --renew)"},
    {{"rejected this server's certificate as revoked"},
     "give this server a new certificate with a new key"},
    {{"rejected this server's certificate as having"},
     "reissue this server's certificate with the key usages serverAuth and clientAuth"},
    {{"rejected this server's certificate"},
     "give the other side this server's CA file, check its clock, and have it connect to a name or "
     "address that this server's certificate lists"},
    {{"the client disconnected during"},
     "nothing, if that client works; otherwise give it this server's CA file, and have it connect "
     "to a name or address that this server's certificate lists"},
    {{"the peer did not use TLS", "the peer requires TLS", "the peer uses TLS"},
     "set cert, key and ca on every node; while you are enabling TLS one node at a time, this is "
     "expected"},
    {{"did not use TLS", "presented no certificate"},
     "give the other side its certificate, key and CA file; for a client from loquet-setup, set "
     "LOQUET_CONFIG to its loquet.conf, and unset LOQUET_ENDPOINTS"},
    {{"has expired", "expired at"},
     "check this server's date; if it is right, renew the certificate (loquet-setup --renew), and "
     "give the other side the new files"},
    {{"compare the clocks"},
     "correct the clock of this server, or of the machine that issued the certificate"},
    {{"trusted here", "self-signed"},
     "give the other side current files from this cluster's CA, including any intermediate "
     "certificate; or add its CA to this server's ca file (peer_ca, if nodes have their own)"},
    {{"is for a client, not a node"},
     "give that node a certificate with the key usages serverAuth and clientAuth; if it is a "
     "client, point it at the client port"},
    {{"constraints forbid"},
     "reissue the certificate with a DNS name or URI that its CA may certify"},
    {{"key usage", "too weak", "certificate is malformed", "certificate has no name"},
     "reissue the certificate with a name, the key usage clientAuth (for a node also serverAuth), "
     "and an ECDSA, Ed25519 or 2048-bit RSA key"},
    {{"does not name the host", "does not match the host"},
     "reissue the node's certificate for the host that loquet member list shows"},
    {{"member: it belongs to another cluster", "member: it was removed"},
     "run loquet status to see which nodes form the current cluster, and stop any other node"},
    {{"is not a member"},
     "if loquet member list shows that node, add it to initial_cluster on this server; otherwise "
     "add it to the cluster, or stop it"},
    {{"is revoked"},
     "if the credential was replaced, give the other side the new one. If not, find out why it was "
     "revoked before you admit that client again: see docs/operate/access.md#reinstate-a-client"},
    {{"bearer token is unknown"},
     "check the client's token; create one with loquet-setup --token NAME=KEY, or add its line to "
     "http_tokens on every server and reload"},
    {{"--tls-min"},
     "upgrade the other side's TLS library, or allow TLS 1.2 with tls_min = \"1.2\";"},
    {{"handshake timed out"},
     "look for a stalled client at this address, or for a flood of new connections"},
    {{"TLS failed", "received TLS alert"},
     "check that the other side is a Loquet client or node that uses TLS on this port, and that no "
     "proxy alters the connection"},
};

const char *lq_tls_advice(const char *why)
{
    for (size_t i = 0; i < sizeof remedies / sizeof *remedies; i++) {
        for (size_t j = 0; j < PHRASES_MAX && remedies[i].phrases[j] != NULL; j++) {
            if (strstr(why, remedies[i].phrases[j]) != NULL) {
                return remedies[i].advice;
            }
        }
    }
    return NULL;
}
