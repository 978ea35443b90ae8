// Loads TLS credentials, and turns TLS and connection errors into messages.

package loquet

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
)

// credentials holds the client's TLS settings: PEM files that are applied on top of a base configuration.
type credentials struct {
	base          *tls.Config
	cert, key, ca string // file paths; empty if unset

	mu     sync.Mutex
	pems   [3]string   // contents of the files at the last successful load
	config *tls.Config // built from pems
}

// proxyCipherSuites are the TLS 1.2 suites with ECDHE and AEAD. Servers always use TLS 1.3, but a proxy that terminates
// TLS may not.
var proxyCipherSuites = []uint16{
	tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
	tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384, tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
	tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256, tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
}

// tlsSwitch reports whether $LOQUET_TLS enables TLS. An unrecognized value is an error, so that a typo cannot disable
// encryption.
func tlsSwitch() (bool, *Error) {
	switch value := strings.TrimSpace(os.Getenv("LOQUET_TLS")); strings.ToLower(value) {
	case "1", "true", "yes", "on":
		return true, nil
	case "", "0", "false", "no", "off":
		return false, nil
	default:
		if isFileContent(value) {
			return false, fail(ErrInvalid, "LOQUET_TLS must be 1 or 0, not the content of a file")
		}
		return false, fail(ErrInvalid, "LOQUET_TLS must be 1 or 0, not %s", quote(value))
	}
}

// isFileContent reports whether a setting names no file and looks like PEM text or base64. It may then be a private key,
// which no message may show.
func isFileContent(value string) bool {
	const digits, lineLength = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/", 64
	if _, err := os.Stat(value); err == nil {
		return false
	}
	text := strings.TrimLeft(value, "\"' \t\r\n")
	isBase64 := len(text) >= lineLength && text[0] != '/' && strings.Trim(text[:lineLength], digits) == ""
	return isBase64 || strings.Contains(text, "-----BEGIN")
}

// newCredentials loads the TLS settings in config. It returns nil if the client does not use TLS.
func newCredentials(config Config) (*credentials, *Error) {
	useTLS, err := tlsSwitch()
	if err != nil && config.TLS == nil {
		return nil, err
	}
	for _, file := range []struct{ setting, value string }{
		{"CertFile or LOQUET_TLS_CERT", config.CertFile},
		{"KeyFile or LOQUET_TLS_KEY", config.KeyFile},
		{"CAFile or LOQUET_TLS_CA", config.CAFile},
	} {
		if isFileContent(file.value) {
			return nil, fail(ErrInvalid, "%s must be the path of a file, not its content", file.setting)
		}
	}
	c := &credentials{base: config.TLS.Clone(), cert: config.CertFile, key: config.KeyFile, ca: config.CAFile}
	if c.key == "" {
		c.key = c.cert
	}
	wantsTLS := c.cert != "" || c.ca != "" || config.UseTLS || useTLS
	switch {
	case c.cert == "" && c.key != "":
		return nil, fail(ErrInvalid, "a TLS key is set without its certificate: set CertFile or LOQUET_TLS_CERT")
	case c.base == nil && !wantsTLS:
		return nil, nil
	case c.base == nil:
		c.base = &tls.Config{MinVersion: tls.VersionTLS12, CipherSuites: proxyCipherSuites}
	}
	if err := c.load(); err != nil {
		return nil, fail(ErrInvalid, "TLS: %v", err).because(err)
	}
	// Make the paths absolute, because the files are read again later, possibly after a chdir.
	for _, path := range []*string{&c.cert, &c.key, &c.ca} {
		*path = absolute(*path)
	}
	return c, nil
}

// absolute returns a path that names the same file from any directory, or "" for "". filepath.Abs removes "..", which
// changes the file if it follows a symbolic link. Only Windows does that too when it opens a file.
func absolute(path string) string {
	if path == "" || filepath.IsAbs(path) {
		return path
	}
	if runtime.GOOS == "windows" {
		if whole, err := filepath.Abs(path); err == nil {
			return whole
		}
	} else if folder, err := os.Getwd(); err == nil {
		return folder + "/" + path
	}
	return path
}

// load reads the files. On error, the previous configuration stays in use.
func (c *credentials) load() error {
	var pems [3]string
	for i, path := range []string{c.cert, c.key, c.ca} {
		if path != "" {
			pem, err := os.ReadFile(path)
			if err != nil {
				return err
			}
			pems[i] = strings.TrimPrefix(string(pem), "\ufeff") // Some editors add a byte order mark.
		}
	}
	if c.config != nil && pems == c.pems {
		return nil
	}
	config := c.base.Clone()
	if c.cert != "" {
		pair, err := tls.X509KeyPair([]byte(pems[0]), []byte(pems[1]))
		if err != nil {
			return fmt.Errorf("certificate %s with key %s: %w", c.cert, c.key, err)
		}
		config.Certificates = []tls.Certificate{pair}
		// Always present the certificate. By default Go withholds one whose CA the server did not list, and the server
		// would misleadingly report a missing certificate.
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	}
	if c.ca != "" {
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM([]byte(pems[2])) {
			return fmt.Errorf("CA file %s contains no certificate in PEM format", c.ca)
		}
	}
	c.pems, c.config = pems, config
	return nil
}

// configFor returns the TLS configuration for a new connection to host.
func (c *credentials) configFor(host string) *tls.Config {
	c.mu.Lock()
	defer c.mu.Unlock()
	_ = c.load() // The files may be in the middle of being replaced. On error, keep the old configuration.
	config := c.config.Clone()
	if config.ServerName == "" {
		config.ServerName = host
	}
	return config
}

// identity returns the name by which servers identify a client that uses config, which may be nil.
func identity(config *tls.Config) string {
	if config == nil || len(config.Certificates) == 0 || len(config.Certificates[0].Certificate) == 0 {
		return "this client"
	}
	cert, err := x509.ParseCertificate(config.Certificates[0].Certificate[0])
	if err != nil {
		return "this client"
	}
	var name []byte
	for _, b := range []byte(firstName(cert)) {
		if b <= ' ' || b == 0x7f {
			name = fmt.Appendf(name, "%%%02X", b)
		} else {
			name = append(name, b)
		}
	}
	return string(name)
}

// firstName returns the first URI or DNS name in cert, or else its common name. It parses the extension itself, because
// package x509 loses the relative order of URI and DNS names.
func firstName(cert *x509.Certificate) string {
	const tagDNS, tagURI = 2, 6 // RFC 5280, 4.2.1.6
	var names []asn1.RawValue
	for _, extension := range cert.Extensions {
		if extension.Id.Equal(asn1.ObjectIdentifier{2, 5, 29, 17}) {
			_, _ = asn1.Unmarshal(extension.Value, &names) // Package x509 has already validated the extension.
		}
	}
	for _, name := range names {
		if name.Tag == tagDNS || name.Tag == tagURI {
			return string(name.Bytes)
		}
	}
	return cert.Subject.CommonName
}

// alerts maps TLS alerts from a server to messages. The keys are strings because crypto/tls exposes a received alert
// only as text.
var alerts = map[string]string{
	"expired certificate":            "rejected the client certificate: it has expired",
	"bad certificate":                "rejected the client certificate: it is not valid yet, has no name, or is malformed",
	"unknown certificate authority":  "rejected the client certificate: it is self-signed or from an untrusted CA",
	"error decrypting message":       "rejected the client certificate: it is not signed by a CA that the server trusts",
	"unsupported certificate":        "rejected the client certificate: it lacks the key usage clientAuth, or this is a peer port",
	"revoked certificate":            "rejected the client certificate: it is revoked",
	"unknown certificate":            "rejected the client certificate: it violates its CA's constraints; if its only name is a plain CN, the server needs trust_plain_cn",
	"certificate required":           "requires a client certificate: set CertFile and KeyFile, or LOQUET_TLS_CERT and LOQUET_TLS_KEY",
	"handshake failure":              "rejected the TLS handshake: it may require a client certificate",
	"protocol version not supported": "requires a different TLS version",
}

var errNeedsTLS = errors.New("requires TLS: set CAFile or LOQUET_TLS_CA, or for the system trust store UseTLS or LOQUET_TLS=1")

// dialError returns an error that explains why connecting to e failed.
func dialError(e endpoint, err error) *Error {
	var (
		op         *net.OpError
		unverified *tls.CertificateVerificationError
	)
	detail := err
	if errors.As(err, &op) {
		detail = op.Err // unlike op, the inner error does not repeat the network addresses
		if text, ok := alerts[strings.TrimPrefix(detail.Error(), "tls: ")]; ok && op.Op == "remote error" {
			return fail(ErrTLS, "%s %s", e, text).because(err)
		}
	}
	switch {
	case errors.Is(err, errNeedsTLS):
		return fail(ErrTLS, "%s %v", e, err)
	case errors.Is(err, errSingleServer):
		return fail(ErrInvalid, "%s %v", e, err)
	case errors.Is(err, errNoInfo):
		return tooOld(e, minLevel)
	case errors.As(err, &unverified):
		return fail(ErrTLS, "the certificate of %s is not trusted: %v", e, unverified.Err).because(err)
	case errors.As(err, new(tls.RecordHeaderError)):
		return fail(ErrTLS, "%s does not use TLS", e).because(err)
	// Do not wrap err. The result would match context.DeadlineExceeded, as if the caller's own deadline had passed.
	case os.IsTimeout(err):
		return fail(ErrUnavailable, "cannot connect to %s: timed out", e)
	}
	return fail(ErrUnavailable, "cannot connect to %s: %v", e, detail).because(err)
}
