import { PutObjectCommand, S3Client } from "@aws-sdk/client-s3";

const { BUCKET } = process.env;
const s3 = new S3Client();

export const handler = async (event) => {
  for (const record of event.Records) {
    const order = JSON.parse(record.body);
    const cents = order.items.reduce((sum, item) => sum + item.quantity * item.cents, order.shipping);

    const summary = JSON.stringify({ id: order.id, cents });
    const command = new PutObjectCommand({ Bucket: BUCKET, Key: `${order.id}.json`, Body: summary });
    await s3.send(command, { abortSignal: AbortSignal.timeout(5000) });
  }
};
