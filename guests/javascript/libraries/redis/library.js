export default {
  tested: { redis: "3.1.2" },
  patches: [
    // Versions 2 and 3 use only callbacks, but the runtime needs promises: an ack waits for unfinished commands, and
    // finds them by their pending promises (see platform/node/tcp/commands.js). So we add a promise for each command
    // that waits for the connection.
    {
      file: /\/node_modules\/redis\/index\.js$/,
      find: "self.offline_queue.push(command_obj);",
      replace: '$& new Promise((resolve) => self.setMaxListeners(0).once("ready", resolve));',
      neededBefore: "4.0.0",
    },
  ],
};
