/** The expression with which patched code imports client.js. */
const RUNTIME = '__require_external("pumphouse/google-cloud-pubsub")';

export default {
  tested: { "@google-cloud/pubsub": "6.5.2" },
  patches: [
    // Track publishes, so that the call waits for them before its ack. Otherwise a publish that the handler didn't
    // await could be lost. `find` matches up to the end of the file, so the new code is appended there.
    {
      file: /\/@google-cloud\/pubsub\/build\/src\/publisher\/message-queues\.js$/,
      find: /\bclass Queue\b[^]*?\n +add\([^]*\bclass OrderedQueue\b[^]*/,
      replace: `$&\n[Queue, OrderedQueue].forEach(${RUNTIME}.trackPublishes);`,
    },
    {
      file: /\/@google-cloud\/pubsub\/build\/src\/subscriber\.js$/,
      find: /^ +open\(\) \{/m,
      replace: `$& ${RUNTIME}.refuseSubscriber();`,
    },
  ],
  modules: { "pumphouse/google-cloud-pubsub": "./client.js" },
};
