/**
 * Wraps Middy's middleware for partial batch failures. That middleware turns a record's error into an entry of
 * `batchItemFailures`, and drops the error. We attach the error to the response, so that ../../triggers/lambda.js can
 * report it.
 *
 * The patch below pastes this function's source into the package, so it runs in the handler, and not in the build.
 */
function keepCause(createMiddleware) {
  const wrap = (step) => async (request) => {
    const cause = request.response?.[0]?.reason ?? request.error;
    await step(request);
    if (cause != null && request.response?.batchItemFailures)
      Object.defineProperty(request.response, Symbol.for("pumphouse.cause"), { value: cause, configurable: true });
  };
  return (options) => {
    const steps = Object.entries(createMiddleware(options));
    return Object.fromEntries(steps.map(([name, step]) => [name, wrap(step)]));
  };
}

export default {
  tested: { "@middy/sqs-partial-batch-failure": "6.4.5" },
  patches: [
    {
      file: /\/@middy\/sqs-partial-batch-failure\/index\.js$/,
      find: /^export default (\w+)/m,
      replace: `export default (${keepCause})($1)`,
      // Without the patch, the message is still retried. Only the cause is missing.
      isOptional: true,
    },
  ],
};
