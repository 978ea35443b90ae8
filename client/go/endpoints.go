// Parses the list of server endpoints.

package loquet

import (
	"errors"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"unicode"
)

// An endpoint is a host and port as configured by the user. A host name may resolve to several servers.
type endpoint struct{ host, port string }

func (e endpoint) String() string { return net.JoinHostPort(e.host, e.port) }

func (e endpoint) isName() bool {
	_, err := netip.ParseAddr(e.host)
	return err != nil
}

// parseEndpoints parses a list of endpoints separated by any mix of commas and white space.
func parseEndpoints(list string) ([]endpoint, *Error) {
	var all []endpoint
	for _, text := range strings.Fields(strings.ReplaceAll(list, ",", " ")) {
		e, err := parseEndpoint(stripURL(text))
		if err != nil {
			if at := strings.LastIndex(text, "@"); at >= 0 { // A URL may have a password.
				text = "..." + text[at:]
			}
			return nil, fail(ErrInvalid, "invalid endpoint %s: %v", quote(text), err)
		}
		all = append(all, e)
	}
	if len(all) == 0 {
		return nil, fail(ErrInvalid, "no endpoints given; expected HOST:PORT")
	}
	if len(all) > maxEndpoints {
		return nil, fail(ErrInvalid, "more than %d endpoints", maxEndpoints)
	}
	return all, nil
}

// stripURL removes an http:// or tcp:// prefix and a trailing slash, which appear when an endpoint is copied from a
// URL.
func stripURL(text string) string {
	if scheme, rest, ok := strings.Cut(text, "://"); ok && (strings.EqualFold(scheme, "http") || strings.EqualFold(scheme, "tcp")) {
		text = rest
	}
	return strings.TrimSuffix(text, "/")
}

// parseEndpoint parses HOST, HOST:PORT, [IPV6] or [IPV6]:PORT.
func parseEndpoint(text string) (endpoint, error) {
	bracketed := strings.HasPrefix(text, "[")
	switch {
	case strings.ContainsAny(text, `"'`):
		return endpoint{}, errors.New("remove the quotes; expected HOST:PORT")
	case text != "" && strings.Trim(text, "0123456789") == "":
		return endpoint{}, errors.New("missing host before the port; expected HOST:PORT")
	case strings.Contains(text, ";"):
		return endpoint{}, errors.New("separate endpoints with commas; expected HOST:PORT,HOST:PORT")
	case strings.Contains(text, "://"):
		return endpoint{}, errors.New("remove the scheme (set a CA or a certificate to enable TLS); expected HOST:PORT")
	case bracketed && !strings.Contains(text, "]"):
		return endpoint{}, errors.New("missing ']' after the IPv6 address")
	case !bracketed && strings.Count(text, ":") > 1:
		return endpoint{}, errors.New("put an IPv6 address in brackets, as in [::1]:7311")
	case !strings.Contains(text, ":") || strings.HasSuffix(text, "]"):
		text += ":" + defaultPort
	}
	host, port, err := net.SplitHostPort(text)
	odd := func(r rune) bool { return !unicode.IsPrint(r) || strings.ContainsRune(`/@\`, r) }
	isInvalidHost := host == "" || len(host) > 255 || strings.ContainsFunc(host, odd)
	if err != nil || isInvalidHost {
		return endpoint{}, errors.New("missing or invalid host; expected HOST:PORT")
	}
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil || n == 0 {
		return endpoint{}, errors.New("the port must be a number from 1 to 65535; expected HOST:PORT")
	}
	return endpoint{host, strconv.FormatUint(n, 10)}, nil
}
