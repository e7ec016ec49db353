export default {
  tested: { ioredis: "6.2.0" },
  patches: [
    // After it has reconnected, ioredis sends the commands that got no reply, or that it has queued. In a last call,
    // those of the failed call must stay unsent, because the message's retry sends them too.
    {
      file: /\/node_modules\/ioredis\/built\/(Redis|redis\/index)\.js$/,
      find: /sendCommand( = function )?\(command, stream\) \{/,
      replace: '$& if (__require_external("pumphouse/ioredis").isLeftOver(command)) return command.promise;',
      isOptional: true,
    },
  ],
  modules: { "pumphouse/ioredis": "./commands.js" },
};
