//go:build go1.24

package sqldriver

import (
	"cmp"
	"net/url"
	"regexp"
	"strings"

	"orders/pumphouse"
)

var (
	// keyword matches each part of an address such as "host=a dbname='b c'".
	keyword = regexp.MustCompile(`([\w.]+)\s*=\s*(?:'([^']*)'|(\S*))`)
	// forDriver matches the names that pgx and lib/pq use themselves. They send all others to the server as settings.
	forDriver = regexp.MustCompile(`^(host(addr)?|port|dbname|database|user|pass\w+|options|service\w*|(ssl|krb|gss|pool_)\w+|` +
		`connect_timeout|channel_binding|target_session_attrs|default_query_exec_mode|fallback_application_name|` +
		`\w+_cache_(capacity|mode)|binary_parameters|disable_prepared_binary_result|prefer_simple_protocol)$`)
	escape = strings.NewReplacer(`\`, `\\`, " ", `\ `).Replace
)

// parseAddress reads a URL or a list of keywords. `grants.database` decides where a connection leads, but the host
// refuses connections that are meant for different databases.
func parseAddress(address string) pumphouse.RawConnection {
	parts := url.Values{}
	if parsed, err := url.Parse(address); err == nil && parsed.Scheme != "" {
		parts = parsed.Query()
		parts.Add("host", parsed.Hostname())
		parts.Add("port", parsed.Port())
		parts.Add("dbname", strings.TrimPrefix(parsed.Path, "/"))
	} else {
		for _, match := range keyword.FindAllStringSubmatch(address, -1) {
			parts.Set(match[1], match[2]+match[3])
		}
	}

	raw := pumphouse.RawConnection{Database: parts.Get("dbname"), Options: parts.Get("options")}
	if parts.Get("host") != "" {
		raw.Server = parts.Get("host") + ":" + cmp.Or(parts.Get("port"), "5432")
	}
	for name := range parts {
		if !forDriver.MatchString(name) {
			raw.Options += " -c " + escape(name+"="+parts.Get(name))
		}
	}
	return raw
}
