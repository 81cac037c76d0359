package s3

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/minio/minio-go/v7"
)

// A download is one object on its way, over as many connections as that takes.
type download struct {
	bucket   *bucket
	key      string
	bytesMax int64

	data    bytes.Buffer
	version string // the ETag of the object that data begins
}

// resume asks for the rest of the object. It begins anew if the object has been replaced, or if the
// server sends all of it again.
func (d *download) resume(ctx context.Context) error {
	var o minio.GetObjectOptions
	have := int64(d.data.Len())
	resuming := have > 0 && d.version != ""
	if resuming {
		o.Set("Range", fmt.Sprintf("bytes=%d-", have))
	}
	body, info, header, err := minio.Core{Client: d.bucket.client}.GetObject(ctx, d.bucket.name, d.key, o)
	if err == nil {
		defer body.Close()
	}
	part := header.Get("Content-Range")
	shrunk := minio.ToErrorResponse(err).StatusCode == http.StatusRequestedRangeNotSatisfiable
	if resuming && (shrunk || part != "" && (info.ETag != d.version || !strings.HasPrefix(part, fmt.Sprintf("bytes %d-", have)))) {
		d.data.Reset()
		return d.resume(ctx)
	}
	if err != nil {
		return err
	}
	if !resuming || part == "" {
		d.data.Reset()
	}
	d.version = info.ETag
	_, err = d.data.ReadFrom(io.LimitReader(body, d.bytesMax-int64(d.data.Len())))
	return err
}
