package config

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
)

// Addresses are written in many ways: in brackets, with a port, with commas between them. What can
// only mean one thing is understood. CONFIG SET takes what Redis takes.

var hostName = regexp.MustCompile(`^[A-Za-z0-9_]([A-Za-z0-9_.-]*[A-Za-z0-9_.])?$`)

// tidyHost is an address or a name without what people put around it.
func tidyHost(text string) (string, error) {
	inside, bracket := strings.CutPrefix(text, "[")
	if inside, closed := strings.CutSuffix(inside, "]"); bracket && closed {
		text = inside
	}
	if addr, err := netip.ParseAddr(text); err == nil && !(bracket && addr.Is4()) {
		return text, nil
	}
	host, port, err := net.SplitHostPort(text)
	switch {
	case strings.Contains(text, "://"):
		return "", plain(`want an address alone, without "%s://"`, text[:strings.Index(text, "://")])
	case err == nil && port != "" && !strings.Contains(port, ":"):
		return "", plain("want an address alone, such as %s: the port %s belongs into a setting of its own", host, port)
	case strings.Contains(text, "/"):
		return "", plain("want an address of this machine, not a network or a path: %q", text)
	case strings.Trim(text, "0123456789.") == "", !hostName.MatchString(text):
		return "", plain("%q is neither an IP address nor the name of a host", text)
	}
	return text, nil
}

// addresses are the interfaces to listen on.
type addresses struct{}

const addressesMax = 16

func (addresses) describe() string { return "addresses to listen on, * for all" }

func (addresses) parse(in input) (value, error) {
	list := strings.Fields(in.text)
	if !in.strict {
		list = in.words()
	}
	if len(list) > addressesMax {
		return value{}, plain("Too many bind addresses specified.")
	}
	for i, word := range list {
		host, optional := strings.CutPrefix(word, "-")
		if in.strict || host == "*" || host == "::*" {
			continue
		}
		host, err := tidyHost(host)
		if err != nil {
			return value{}, err
		}
		if optional {
			host = "-" + host
		}
		list[i] = host
	}
	return value{text: strings.Join(list, " ")}, nil
}

// address is one address, or none.
type address struct{}

func (address) describe() string { return "an address" }

func (address) parse(in input) (value, error) {
	v, err := text{}.parse(in)
	if err != nil || in.strict || in.text == "" || in.text == "*" {
		return v, err
	}
	if words := in.words(); len(words) != 1 {
		return value{}, plain("want one address, not %d", len(words))
	}
	host, err := tidyHost(in.text)
	return value{text: host}, err
}

// upstream is replicaof: empty, "no one", or a host and a port.
type upstream struct{}

func (upstream) describe() string { return "a host and a port" }

func (upstream) parse(in input) (value, error) {
	words := in.words()
	if len(words) == 0 || len(words) == 2 && strings.EqualFold(words[0], "no") && strings.EqualFold(words[1], "one") {
		return value{}, nil
	}
	if len(words) == 1 {
		host, port, err := net.SplitHostPort(words[0])
		if err != nil || host == "" {
			return value{}, plain(`want a host and a port, such as "10.0.0.1 6379", not %q`, words[0])
		}
		words = []string{host, port}
	}
	if len(words) != 2 {
		return value{}, plain(`want a host and a port, such as "10.0.0.1 6379", not %d words`, len(words))
	}
	host, err := tidyHost(words[0])
	if err != nil {
		return value{}, err
	}
	port, err := strconv.ParseUint(words[1], 10, 16)
	if err != nil {
		return value{}, plain("want a port from 0 to 65535 behind the host, not %q", words[1])
	}
	return value{text: fmt.Sprintf("%s %d", host, port)}, nil
}

// seeds are where the nodes of a cluster are found.
type seeds struct{}

func (seeds) describe() string { return "hosts, with or without ports" }

func (seeds) parse(in input) (value, error) {
	in.strict = false
	list := in.words()
	for i, word := range list {
		host, port, err := net.SplitHostPort(word)
		if err != nil || strings.Contains(word, "://") {
			host, port = word, ""
		}
		if list[i], err = tidyHost(host); err != nil {
			return value{}, err
		}
		if port != "" {
			if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
				return value{}, plain("want a port from 1 to 65535 in %q", word)
			}
			list[i] = net.JoinHostPort(list[i], port)
		}
	}
	return value{text: strings.Join(list, " ")}, nil
}
