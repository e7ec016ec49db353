package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

var storage = newStorage()

func newStorage() *s3.Client {
	settings, err := config.LoadDefaultConfig(context.Background())
	if err != nil {
		panic(err)
	}
	return s3.NewFromConfig(settings)
}

func storeObject() error {
	ctx := context.Background()
	bucket, key := aws.String("go-"+strings.ToLower(rand.Text())), aws.String("orders/1.bin")
	if _, err := storage.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: bucket}); err != nil {
		return err
	}

	// 3 MB, so that the body must pass between the handler and the host in several parts.
	written := bytes.Repeat([]byte("order"), 600_000)
	_, err := storage.PutObject(ctx, &s3.PutObjectInput{Bucket: bucket, Key: key, Body: bytes.NewReader(written)})
	if err != nil {
		return err
	}

	object, err := storage.GetObject(ctx, &s3.GetObjectInput{Bucket: bucket, Key: key})
	if err != nil {
		return err
	}
	defer object.Body.Close()

	read, err := io.ReadAll(object.Body)
	if err == nil && !bytes.Equal(read, written) {
		return fmt.Errorf("wrote %d bytes, and read %d others", len(written), len(read))
	}
	return err
}
