// Warns if a client uses the default endpoint while loquet.conf sends the loquet command to other servers.

package loquet

import (
	"context"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
)

const (
	systemConfig   = "/etc/loquet/loquet.conf"
	maxConfigSize  = 65536 // The command refuses larger files.
	maxConfigFiles = 16    // Includes may form a cycle.

	// configToken matches a comment, or else a string or a word.
	configToken = `(?s)(?:#|//)[^\r\n]*|/\*.*?(?:\*/|$)|"((?:[^"\\\r\n]|\\.)*)"?|([@\w]+)`
)

var hasCheckedConfig atomic.Bool

// warnOfCommandConfig checks the files once per process. logger may be nil.
func warnOfCommandConfig(logger *slog.Logger) {
	if hasCheckedConfig.Swap(true) {
		return
	}
	if logger == nil {
		logger = slog.Default()
	}
	if path := findOtherEndpoints(configFiles()); path != "" {
		newEventLog(logger).write(context.Background(), slog.LevelWarn,
			"loquet: this program uses the default endpoint 127.0.0.1:7311, but the loquet command uses the endpoints in a file, so both "+
				"can hold the same lock. Libraries ignore loquet.conf: set LOQUET_ENDPOINTS or Config.Endpoints", slog.String("file", path))
	}
}

// configFiles returns the files that the command reads, starting with the one that takes precedence.
func configFiles() []string {
	named, folder, home := os.Getenv("LOQUET_CONFIG"), os.Getenv("XDG_CONFIG_HOME"), os.Getenv("HOME")
	switch {
	case os.Geteuid() != os.Getuid() || os.Getegid() != os.Getgid(): // The caller must not choose what a setuid program reads.
	case named != "":
		return []string{named}
	case strings.HasPrefix(folder, "/"):
		return []string{folder + "/loquet/loquet.conf", systemConfig}
	case strings.HasPrefix(home, "/"):
		return []string{home + "/.config/loquet/loquet.conf", systemConfig}
	}
	return []string{systemConfig}
}

// findOtherEndpoints returns the file that gives the command its endpoints, or "" if they are the default.
func findOtherEndpoints(paths []string) string {
	tokens := regexp.MustCompile(configToken)
	for count := 0; count < maxConfigFiles && len(paths) > 0; count++ {
		var key, endpoints string
		var included []string
		for _, match := range tokens.FindAllStringSubmatch(readConfig(paths[0]), -1) {
			switch text, word := match[1], match[2]; {
			case word != "":
				key = word
			case key == "endpoints":
				endpoints += text
			case key == "@include" && text != "" && len(included) < maxConfigFiles:
				included = append(included, locateInclude(text, paths[0]))
			}
		}
		if slices.Contains([]string{defaultHost, "localhost"}, strings.TrimSuffix(endpoints, ":"+defaultPort)) {
			return ""
		}
		if endpoints != "" {
			return paths[0]
		}
		paths = append(included, paths[1:]...)
	}
	return ""
}

func locateInclude(name, including string) string {
	folder, _ := filepath.Split(including)
	if _, err := os.Stat(folder + name); err == nil && !filepath.IsAbs(name) {
		return folder + name
	}
	return name
}

// readConfig opens only a regular file, since a pipe or a device could block, or lose its data to this reader.
func readConfig(path string) string {
	status, err := os.Stat(path)
	if err != nil || !status.Mode().IsRegular() {
		return ""
	}
	file, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer file.Close()
	text, _ := io.ReadAll(io.LimitReader(file, min(status.Size(), maxConfigSize))) // An error only shortens the text.
	return string(text)
}
