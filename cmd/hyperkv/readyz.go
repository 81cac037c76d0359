package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"syscall"
	"time"

	"hyperkv/internal/config"
)

// The HEALTHCHECK of the image sees neither the flags of the server nor a redis.conf among its arguments. When these
// have changed the port, the password or TLS, the HTTP port still tells whether the server is ready.

// isLockedOut reports whether a PING has failed in a way that such settings explain.
func isLockedOut(err error) bool {
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, io.EOF) ||
		strings.Contains(err.Error(), "-NOAUTH") || strings.Contains(err.Error(), "AUTH was answered")
}

// askReadyz returns the URL of /readyz of the server with a configuration, if that page says that the server is ready.
func askReadyz(ctx context.Context, o config.Options, timeout time.Duration) (url string, err error) {
	c, err := config.Load(o)
	if err != nil {
		return "", err
	}
	if !c.EnableMetrics || c.MetricsPort == 0 || c.MetricsTLS {
		return "", errors.New("the configuration has no plain HTTP port")
	}
	host := c.MetricsHost
	if host == "" || host == "*" || net.ParseIP(host).IsUnspecified() {
		host = "127.0.0.1"
	}
	url = "http://" + net.JoinHostPort(host, strconv.Itoa(c.MetricsPort)) + "/readyz"
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return "", err
	}
	answer, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request) // no proxy, no redirect
	if err != nil {
		return "", err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s: %s", url, answer.Status)
	}
	return url, nil
}
