// Handles the notifications that Amazon S3 sends to a queue.
import { Unacceptable, ack } from "pumphouse";

export function handle(message) {
  const event = message.json();
  // S3 sends one test event without records when you set up notifications.
  if (event?.Event === "s3:TestEvent") return ack();
  if (!Array.isArray(event?.Records)) throw new Unacceptable("the body isn't an S3 notification");
  for (const { eventName, s3 } of event.Records) {
    const key = decodeURIComponent(s3.object.key.replaceAll("+", " ")); // S3 encodes keys like form fields
    console.log(`${eventName} s3://${s3.bucket.name}/${key}`);
  }
  return ack();
}
