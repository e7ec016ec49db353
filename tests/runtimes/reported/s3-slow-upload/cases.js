// `Upload` has several readers that share one async generator. A slow stream makes their reads overlap.
import crypto from "node:crypto";
import stream from "node:stream";

import { CreateBucketCommand, HeadObjectCommand, S3Client } from "@aws-sdk/client-s3";
import { Upload } from "@aws-sdk/lib-storage";

const MEBIBYTE = 2 ** 20;

function createSlowStream(mebibytes) {
  let sent = 0;
  return new stream.Readable({
    read() {
      setTimeout(() => this.push(sent < mebibytes ? Buffer.alloc(MEBIBYTE, sent++) : null), 10);
    },
  });
}

export async function uploadsSlowStreamInParts() {
  const client = new S3Client({ forcePathStyle: true });
  const target = { Bucket: `exports-${crypto.randomUUID()}`, Key: "orders.bin" };
  await client.send(new CreateBucketCommand({ Bucket: target.Bucket }));

  await new Upload({ client, params: { ...target, Body: createSlowStream(12) } }).done();

  // The ETag is a hash of the parts, followed by their number.
  const { ContentLength, ETag } = await client.send(new HeadObjectCommand(target));
  return { ContentLength, ETag };
}
