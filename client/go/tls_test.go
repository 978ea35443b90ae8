// Tests certificates and permissions against a real server.

package loquet

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// An authority is a CA directory created by deploy/certificates.sh.
type authority string

func (a authority) make(t *testing.T, what ...string) authority {
	t.Helper()
	output, err := exec.Command("../../deploy/certificates.sh", append([]string{"--dir", string(a)}, what...)...).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	return a
}

func (a authority) file(name string) string { return filepath.Join(string(a), name) }

func (a authority) config(endpoint, name string) Config {
	return Config{Endpoints: endpoint, CertFile: a.file(name + "/cert.pem"), KeyFile: a.file(name + "/key.pem"), CAFile: a.file("ca.pem")}
}

// setUpTLS starts a server on which the client "web" may lock web/*, and the client "old" is revoked.
func setUpTLS(t *testing.T) (authority, string) {
	t.Parallel()
	a := authority(t.TempDir()).make(t, "--node", "n=127.0.0.1", "--client", "web=web/*", "--client", "gone=*")
	// Keep a copy, because revoking a client deletes its directory.
	ok(t, exec.Command("cp", "-r", a.file("gone"), a.file("old")).Run())
	a.make(t, "--revoke", "gone")
	endpoint, _ := serve(t, "--cert", a.file("n/cert.pem"), "--key", a.file("n/key.pem"), "--ca", a.file("ca.pem"),
		"--rights", a.file("n/rights"), "--revoked", a.file("n/revoked.pem"))
	return a, endpoint
}

func TestTLSPermissions(t *testing.T) {
	a, endpoint := setUpTLS(t)
	pair, err := tls.LoadX509KeyPair(a.file("web/cert.pem"), a.file("web/key.pem"))
	ok(t, err)
	ca, err := os.ReadFile(a.file("ca.pem"))
	ok(t, err)
	own := &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: x509.NewCertPool()}
	own.RootCAs.AppendCertsFromPEM(ca)
	for _, config := range []Config{a.config(endpoint, "web"), {Endpoints: endpoint, TLS: own}} {
		c := open(t, config)
		ok(t, acquire(t, c, "web/1").Release())
		failsWith(t, receive(t, begin(background, c, "db", WaitForever())), "web lacks the right 'lock' on 'db'", ErrDenied)
		_, err := c.Who(background, "db", 0)
		failsWith(t, err, "web lacks the right 'see' on 'db'", ErrDenied)
	}
}

func TestTLSRefusalsEndAWait(t *testing.T) {
	a, endpoint := setUpTLS(t)
	plain, _ := serve(t)
	other := authority(t.TempDir()).make(t, "--client", "web=*")
	stranger, misnamed := other.config(endpoint, "web"), a.config(endpoint, "web")
	stranger.CAFile, misnamed.TLS = a.file("ca.pem"), &tls.Config{ServerName: "elsewhere"}
	for text, config := range map[string]Config{
		"requires TLS":                    {Endpoints: endpoint},
		"requires a client certificate":   {Endpoints: endpoint, CAFile: a.file("ca.pem")},
		"does not use TLS":                a.config(plain, "web"),
		"is not trusted":                  other.config(endpoint, "web"),
		"rejected the client certificate": stranger,
		"elsewhere":                       misnamed,
	} {
		failsWith(t, receive(t, begin(background, open(t, config), "web/1", WaitForever())), text, ErrTLS)
	}
}

func TestTLSRefusalBesideADeadAddress(t *testing.T) {
	_, endpoint := setUpTLS(t)
	_, port, _ := net.SplitHostPort(endpoint)
	mute, err := net.Listen("tcp", "127.0.0.2:"+port)
	ok(t, err)
	defer mute.Close()
	c := open(t, Config{Endpoints: "locks.invalid:" + port})
	c.router.resolve = func(context.Context, string) ([]string, error) { return []string{"127.0.0.2", "127.0.0.1"}, nil }
	failsWith(t, receive(t, begin(background, c, "k", WaitForever())), "requires TLS", ErrTLS)
}

// This test is not parallel, because all tests share the working directory.
func TestTLSFilesAreFoundAfterAChdir(t *testing.T) {
	a := authority(t.TempDir()).make(t, "--client", "web=*")
	before, err := os.Getwd()
	ok(t, err)
	ok(t, os.Chdir(string(a)))
	c, err := New(authority(".").config("locks.invalid", "web"))
	ok(t, os.Chdir(before))
	ok(t, err)
	defer c.Close()
	ok(t, c.router.tls.load())
}

func TestTLSFilesRotate(t *testing.T) {
	a, endpoint := setUpTLS(t)
	c := open(t, a.config(endpoint, "old"))
	ok(t, os.Rename(a.file("web/cert.pem"), a.file("old/cert.pem")))
	// The new certificate's private key is not in place yet, so the client still presents the old, revoked certificate.
	failsWith(t, c.Ping(background), "revoked", ErrTLS)
	_, err := New(a.config(endpoint, "old"))
	failsWith(t, err, "does not match", ErrInvalid)
	ok(t, os.Rename(a.file("web/key.pem"), a.file("old/key.pem")))
	acquire(t, c, "web/1")
}

func TestInvalidTLSFiles(t *testing.T) {
	for text, config := range map[string]Config{
		"go.mod with key go.mod": {CertFile: "go.mod"}, "without its certificate": {KeyFile: "go.mod"},
		"missing.pem": {CAFile: "missing.pem"}, "go.mod contains no certificate": {CAFile: "go.mod"},
	} {
		_, err := New(config)
		failsWith(t, err, text, ErrInvalid)
	}
}

func TestSecretsInSettingsAreNotShown(t *testing.T) {
	body := "MC4CAQAwBQYDK2VwBCIEI" + strings.Repeat("secret/", 6) + "+"
	text := "-----BEGIN PRIVATE KEY-----\n" + body + "\n-----END PRIVATE KEY-----\n"
	refuses := func(config Config, want string) {
		t.Helper()
		_, err := New(config)
		if failsWith(t, err, want, ErrInvalid); strings.Contains(err.Error(), "secret") || errors.Unwrap(err) != nil {
			t.Fatal(err)
		}
	}
	for _, value := range []string{
		text, strconv.Quote(text), strings.ReplaceAll(text, "\n", " "), body, " '" + base64.StdEncoding.EncodeToString([]byte(text)),
	} {
		refuses(Config{CertFile: value}, "LOQUET_TLS_CERT must be the path of a file, not its content")
		refuses(Config{KeyFile: value}, "LOQUET_TLS_KEY must be the path of a file, not its content")
		refuses(Config{CAFile: value}, "LOQUET_TLS_CA must be the path of a file, not its content")
	}
	refuses(Config{Endpoints: "redis://me:secret@a:1"}, "'...@a:1'")
	t.Setenv("LOQUET_TLS", text)
	refuses(Config{}, "LOQUET_TLS must be 1 or 0")
}

func TestTLSSwitch(t *testing.T) {
	for value, want := range map[string]bool{"1": true, " True\r\n": true, "on": true, "": false, "0": false, "NO": false} {
		t.Setenv("LOQUET_TLS", value)
		if got := open(t, Config{}).router.tls != nil; got != want {
			t.Errorf("with LOQUET_TLS=%q, TLS is %v", value, got)
		}
	}
	t.Setenv("LOQUET_TLS", "0")
	if open(t, Config{UseTLS: true}).router.tls == nil {
		t.Error("the environment overrode UseTLS")
	}
	t.Setenv("LOQUET_TLS", "ture")
	_, err := New(Config{})
	failsWith(t, err, "LOQUET_TLS must be 1 or 0, not 'ture'", ErrInvalid)
}
