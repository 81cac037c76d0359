package s3

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"net/url"
	"slices"

	"github.com/minio/minio-go/v7"
)

// request is retry for an attempt that sends requests to the bucket. Without a region, the library first asks for the
// bucket's, and does not repeat that one request. So request asks beforehand, and the library remembers the answer.
func (b *bucket) request(ctx context.Context, attempt func() (reached int, err error)) error {
	err := retryIf(ctx, isTemporary, func() (int, error) {
		_, err := b.client.GetBucketLocation(ctx, b.name)
		return 0, err
	})
	if err != nil {
		return err
	}
	return retry(ctx, attempt)
}

// The answers after which the library repeats other requests. 499 is of nginx, and 520 of Cloudflare.
var (
	temporaryStatuses = []int{http.StatusRequestTimeout, http.StatusTooManyRequests, 499, http.StatusInternalServerError,
		http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout, 520}
	temporaryCodes = []string{"RequestError", "RequestTimeout", "Throttling", "ThrottlingException", "RequestLimitExceeded",
		"RequestThrottled", "InternalError", "ExpiredToken", "ExpiredTokenException", "SlowDown", "SlowDownWrite", "SlowDownRead"}
)

// isTemporary reports whether a request that was sent once may succeed when it is sent again.
func isTemporary(err error) bool {
	if errors.As(err, new(*url.Error)) {
		return !errors.As(err, new(*tls.CertificateVerificationError)) && !errors.Is(err, http.ErrSchemeMismatch)
	}
	answer := minio.ToErrorResponse(err)
	return brokeOff(err) || slices.Contains(temporaryStatuses, answer.StatusCode) || slices.Contains(temporaryCodes, answer.Code)
}
