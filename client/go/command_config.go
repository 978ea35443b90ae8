// Reads loquet.conf as the loquet command does, for a client without endpoints (the "agree with the command" rule).

package loquet

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const (
	systemConfig = "/etc/loquet/loquet.conf"
	configKeys   = "endpoints, admin, lease, wait, name, json, ca, cert, key, tls"

	maxConfigSize, maxConfigDepth = 65536, 8 // the command's limits

	// The patterns are compiled on use, since most programs never read a file.
	configString  = `"((?:[^"\\\n]|\\.)*)"`
	configFiller  = configString + `|(?:#|//).*|/\*(?s:.*?)\*/|\x{a0}|^\x{feff}` // a string, or else what counts as a blank
	configSetting = `^(?:@include[ \t]+` + configString + `|(\w+)\s*[=:]\s*((?:` + configString + `\s*)+|[\w.+-]+)\s*[;,]?)\s*`
	configEscape  = `\\(?:[nrtf"\\]|[xX][0-9a-fA-F]{2})`
)

// commandConfig holds the settings of a file and its includes, by key.
type commandConfig map[string]string

// readCommandConfig returns the settings in the file that $LOQUET_CONFIG names. Without one, it checks that the command
// uses the default endpoint.
func readCommandConfig() (commandConfig, *Error) {
	named, settings := os.Getenv("LOQUET_CONFIG"), commandConfig{}
	isSetuid := os.Geteuid() != os.Getuid() || os.Getegid() != os.Getgid() // The caller must not choose what such a program reads.
	switch {
	case named == "" && isSetuid:
		return nil, checkDefaultConfig(systemConfig)
	case named == "":
		return nil, checkDefaultConfig(userConfig(), systemConfig)
	case isSetuid && named != os.DevNull:
		return nil, fail(ErrInvalid, "a setuid or setgid program does not read LOQUET_CONFIG: set LOQUET_ENDPOINTS or Config.Endpoints")
	}
	if err := settings.read(named, 0); err != nil {
		return nil, fail(ErrInvalid, "LOQUET_CONFIG: %v", err)
	}
	return settings, nil
}

// userConfig returns the path of the user's file, or "".
func userConfig() string {
	if folder := os.Getenv("XDG_CONFIG_HOME"); strings.HasPrefix(folder, "/") {
		return folder + "/loquet/loquet.conf"
	}
	if home := os.Getenv("HOME"); strings.HasPrefix(home, "/") {
		return home + "/.config/loquet/loquet.conf"
	}
	return ""
}

// checkDefaultConfig fails if the first of these files that has endpoints names another server than the default.
func checkDefaultConfig(paths ...string) *Error {
	for _, path := range paths {
		if !isVisible(path) { // A service may have inherited a HOME that it cannot enter.
			continue
		}
		settings := commandConfig{}
		if err := settings.read(path, 0); err != nil {
			return fail(ErrInvalid, "cannot tell which servers the loquet command uses: %v. "+
				"Fix this, or set LOQUET_ENDPOINTS or LOQUET_CONFIG", err)
		}
		endpoints, _ := parseEndpoints(settings["endpoints"]) // After read, this fails only if there are none.
		if slices.ContainsFunc(endpoints, isOtherThanDefault) {
			return fail(ErrInvalid, "this client has no endpoints, and the loquet command uses those in %s. To share its locks, set "+
				"LOQUET_CONFIG=%s. To use other servers, set LOQUET_ENDPOINTS, such as to 127.0.0.1", path, path)
		}
		if len(endpoints) > 0 {
			break
		}
	}
	return nil
}

func isOtherThanDefault(e endpoint) bool {
	return e.port != defaultPort || e.host != defaultHost && !strings.EqualFold(e.host, "localhost")
}

func isVisible(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// beside returns the path of name, counted from the directory of file.
func beside(name, file string) string {
	if filepath.IsAbs(name) {
		return name
	}
	folder, _ := filepath.Split(file)
	return folder + name
}

// read adds the settings of a file and its includes.
func (c commandConfig) read(path string, depth int) error {
	if depth > maxConfigDepth {
		return fmt.Errorf("%s includes itself, or includes are nested too deeply", path)
	}
	text, err := configText(path)
	if err != nil {
		return err
	}
	setting := regexp.MustCompile(configSetting)
	for rest := strings.TrimLeft(text, " \t\n\f"); rest != ""; {
		found, line := setting.FindStringSubmatch(rest), 1+strings.Count(text[:len(text)-len(rest)], "\n")
		if found == nil {
			return fmt.Errorf("%s:%d: syntax error: expected key = value; with text in double quotes", path, line)
		}
		if found[2] == "" {
			if err := c.read(locateInclude(found[1], path), depth+1); err != nil {
				return err
			}
		} else if err := c.add(found[2], found[3], path); err != nil {
			return fmt.Errorf("%s:%d: %w", path, line, err)
		}
		rest = rest[len(found[0]):]
	}
	return nil
}

func locateInclude(written, including string) string {
	name := regexp.MustCompile(`\\(.)`).ReplaceAllString(written, "$1")
	if path := beside(name, including); isVisible(path) {
		return path
	}
	return name
}

// configText returns the content of a file, with blanks in place of its comments.
func configText(path string) (string, error) {
	if path == "/dev/null" {
		return "", nil
	}
	if status, err := os.Stat(path); err == nil && status.Mode()&fs.ModeNamedPipe != 0 {
		return "", fmt.Errorf("%s is not a regular file", path) // The next client would find it empty, and use the default endpoint.
	}
	var content []byte
	file, err := os.Open(path)
	if err == nil {
		defer file.Close()
		content, err = io.ReadAll(io.LimitReader(file, maxConfigSize+1))
	}
	if err != nil {
		return "", fmt.Errorf("%s cannot be read: %w", path, errors.Unwrap(err))
	}
	if len(content) > maxConfigSize || slices.Contains(content, 0) {
		return "", fmt.Errorf("%s is not a configuration file: expected UTF-8 text of at most %d bytes", path, maxConfigSize)
	}
	text := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(content))
	return regexp.MustCompile(configFiller).ReplaceAllStringFunc(text, func(found string) string {
		if found[0] == '"' {
			return found
		}
		return " " + strings.Repeat("\n", strings.Count(found, "\n"))
	}), nil
}

func (c commandConfig) add(key, written, file string) error {
	_, isSet := c[key]
	value, isQuoted, isPath := configValue(written), written[0] == '"', key == "ca" || key == "cert" || key == "key"
	switch {
	case !slices.Contains(strings.Split(configKeys, ", "), key): // It is not shown, since it may be a part of a secret.
		return errors.New("unknown key. Valid keys: " + configKeys)
	case isSet:
		return fmt.Errorf("%s: already set in this file or in a file included with it", key)
	case key == "tls" && value != "true" && value != "false":
		return errors.New("tls: expected true or false")
	case (isPath || key == "endpoints") && !isQuoted:
		return fmt.Errorf("%s: put the value in double quotes", key)
	case isPath && isFileContent(value) && !isVisible(beside(value, file)):
		return fmt.Errorf("%s must be the path of a file, not its content", key)
	case isPath && value != "":
		value = beside(value, file)
	case key == "endpoints":
		if _, err := parseEndpoints(value); err != nil {
			return errors.New(strings.TrimPrefix(err.Error(), "loquet: "))
		}
	}
	c[key] = value
	return nil
}

// configValue returns the text of a word, or of adjacent strings.
func configValue(written string) string {
	if written[0] != '"' {
		return strings.ToLower(written)
	}
	var value strings.Builder
	escapes := regexp.MustCompile(configEscape)
	for _, part := range regexp.MustCompile(configString).FindAllStringSubmatch(written, -1) {
		value.WriteString(escapes.ReplaceAllStringFunc(part[1], func(escape string) string {
			if index := strings.IndexByte(`nrtf"\`, escape[1]); index >= 0 {
				return "\n\r\t\f\"\\"[index : index+1]
			}
			decoded, _ := hex.DecodeString(escape[2:]) // The pattern admits only digits.
			return string(decoded)
		}))
	}
	return value.String()
}

// applyTo fills in what neither the program nor a variable has set.
func (c commandConfig) applyTo(config *Config) {
	if config.Endpoints = c["endpoints"]; config.Endpoints == "" {
		config.Endpoints = defaultHost
	}
	if config.TLS != nil {
		return
	}
	if config.KeyFile == "" && (config.CertFile == "" || c["cert"] == "") { // The file's key fits no other certificate.
		config.KeyFile = c["key"]
	}
	if config.CertFile == "" {
		config.CertFile = c["cert"]
	}
	if config.CAFile == "" {
		config.CAFile = c["ca"]
	}
	config.UseTLS = config.UseTLS || c["tls"] == "true" && strings.TrimSpace(os.Getenv("LOQUET_TLS")) == ""
}
