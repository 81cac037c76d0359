package s3

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"hyperkv/persist/archive"
)

// Scheme begins the name of a place in a bucket: s3://BUCKET/PREFIX.
const Scheme = "s3://"

// Options say how a bucket is reached. What is empty comes from the environment.
type Options struct {
	Endpoint, Region         string
	AccessKey, SecretKeyFile string
	Profile                  string // in the file of credentials; then the environment's keys do not count
	InstanceRole             bool
	CAFile, CADir            string // CAs of the endpoint, beside the system's and AWS_CA_BUNDLE
}

// requestPatience is how long one object may take, with all attempts.
const requestPatience = 10 * time.Minute

type bucket struct {
	client       *minio.Client
	name, prefix string
}

// Open makes the store of a place, and contacts no bucket yet.
func Open(place string, o Options) (archive.Store, error) { return open(place, o, silenceMax) }

func open(place string, o Options, silence time.Duration) (archive.Store, error) {
	name, prefix, _ := strings.Cut(strings.TrimPrefix(place, Scheme), "/")
	if prefix = strings.Trim(prefix, "/"); name == "" || strings.Contains(name, ":") || strings.Contains(place, "@") || prefix != "" && !fs.ValidPath(prefix) {
		return nil, errors.New("a place in a bucket is written s3://BUCKET/PREFIX, without a host or keys: see --s3-endpoint and --s3-access-key")
	}
	region := cmp.Or(o.Region, os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"))
	endpoint := cmp.Or(o.Endpoint, os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL"))
	if endpoint == "" && region == "" {
		return nil, fmt.Errorf("where is %s? For Amazon S3 give --s3-region or AWS_REGION, for another server --s3-endpoint or AWS_ENDPOINT_URL", place)
	}
	if endpoint = cmp.Or(endpoint, "s3."+region+".amazonaws.com"); !strings.Contains(endpoint, "://") {
		endpoint = "https://" + endpoint
	}
	u, err := url.Parse(endpoint)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.User != nil || strings.Trim(u.Path, "/") != "" || u.RawQuery != "" {
		return nil, errors.New("the endpoint of S3 is written https://HOST[:PORT] or http://HOST[:PORT], without a path or keys")
	}
	keys, err := o.credentials()
	if err != nil {
		return nil, err
	}
	transport, err := o.transport(u.Scheme == "https", silence)
	if err != nil {
		return nil, err
	}
	client, err := minio.New(u.Host, &minio.Options{Creds: keys, Secure: u.Scheme == "https", Region: region, Transport: transport})
	if err != nil {
		return nil, fmt.Errorf("the endpoint of S3: %w", err)
	}
	return &bucket{client, name, prefix}, nil
}

func (o Options) credentials() (*credentials.Credentials, error) {
	switch {
	case (o.AccessKey == "") != (o.SecretKeyFile == ""):
		return nil, errors.New("--s3-access-key and --s3-secret-key-file go together")
	case o.AccessKey != "":
		secret, err := os.ReadFile(o.SecretKeyFile)
		if about := new(fs.PathError); errors.As(err, &about) { // its name may be the secret, by mistake
			return nil, fmt.Errorf("the file of --s3-secret-key-file: %w", about.Err)
		}
		if secret = bytes.TrimSpace(secret); len(secret) == 0 {
			return nil, errors.New("the file of --s3-secret-key-file is empty")
		}
		return credentials.NewStaticV4(o.AccessKey, string(secret), ""), nil
	case o.InstanceRole:
		return credentials.NewIAM(""), nil
	}
	providers := []credentials.Provider{&credentials.FileAWSCredentials{Profile: o.Profile}}
	if o.Profile == "" {
		providers = append([]credentials.Provider{&credentials.EnvAWS{}}, providers...)
	}
	keys := credentials.NewChainCredentials(providers)
	if found, err := keys.GetWithContext(nil); err != nil || found.AccessKeyID == "" || found.SecretAccessKey == "" {
		return nil, errors.New("there are no credentials for S3: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, have the profile in ~/.aws/credentials, " +
			"or use --s3-access-key or --s3-instance-role")
	}
	return keys, nil
}

func (b *bucket) String() string { return Scheme + path.Join(b.name, b.prefix) }

func (b *bucket) key(name string) string { return path.Join(b.prefix, name) }

func (b *bucket) Get(ctx context.Context, name string, bytesMax int64) ([]byte, string, error) {
	ctx, cancel := context.WithTimeout(ctx, requestPatience)
	defer cancel()
	d := &download{bucket: b, key: b.key(name), bytesMax: bytesMax}
	err := b.request(ctx, func() (int, error) {
		err := d.resume(ctx)
		return d.data.Len(), err
	})
	if minio.ToErrorResponse(err).Code == minio.NoSuchKey {
		return nil, "", fs.ErrNotExist
	} else if err != nil {
		return nil, "", err
	}
	return d.data.Bytes(), d.version, nil
}

func (b *bucket) Put(ctx context.Context, name string, data []byte) error {
	_, err := b.put(ctx, name, data, minio.PutObjectOptions{})
	return err
}

func (b *bucket) put(ctx context.Context, name string, data []byte, o minio.PutObjectOptions) (version string, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestPatience)
	defer cancel()
	o.DisableMultipart, o.SendContentMd5 = true, true
	err = b.request(ctx, func() (int, error) {
		info, err := b.client.PutObject(ctx, b.name, b.key(name), bytes.NewReader(data), int64(len(data)), o)
		version = info.ETag
		return 0, err
	})
	if answer := minio.ToErrorResponse(err); answer.StatusCode == http.StatusInsufficientStorage || strings.HasSuffix(answer.Code, "QuotaExceeded") {
		return "", fmt.Errorf("%w: %w", archive.ErrFull, err)
	}
	return version, err
}

func (b *bucket) Swap(ctx context.Context, name string, data []byte, version string) (string, error) {
	var o minio.PutObjectOptions
	if version == "" {
		o.SetMatchETagExcept("*")
	} else {
		o.SetMatchETag(version)
	}
	version, err := b.put(ctx, name, data, o)
	if status := minio.ToErrorResponse(err).StatusCode; status == http.StatusPreconditionFailed || status == http.StatusConflict {
		return "", archive.ErrChanged
	}
	return version, err
}

// list returns the keys in a folder, without the folder's own name. A listing that breaks off is begun anew.
func (b *bucket) list(ctx context.Context, folder string, recursive bool) (names []string, err error) {
	prefix := b.key(folder)
	if prefix != "" {
		prefix += "/"
	}
	err = b.request(ctx, func() (int, error) {
		names = nil
		for object := range b.client.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: prefix, Recursive: recursive}) {
			if object.Err != nil {
				return len(names), fmt.Errorf("list %s: %w", b, object.Err)
			}
			if name := strings.TrimSuffix(strings.TrimPrefix(object.Key, prefix), "/"); name != "" {
				names = append(names, name)
			}
		}
		return len(names), ctx.Err()
	})
	return names, err
}

func (b *bucket) List(ctx context.Context, folder string) ([]string, error) {
	return b.list(ctx, folder, false)
}

func (b *bucket) RemoveFolder(ctx context.Context, folder string) error {
	names, err := b.list(ctx, folder, true)
	for i := 0; i < len(names) && err == nil; i++ {
		err = b.request(ctx, func() (int, error) {
			return 0, b.client.RemoveObject(ctx, b.name, b.key(folder)+"/"+names[i], minio.RemoveObjectOptions{})
		})
	}
	return err
}
