export default {
  tested: { redis: "3.1.2" },
  patches: [
    // Versions 2 and 3 have only callbacks. platform/node/tcp/commands.js needs a promise to see a queued command.
    {
      file: /\/node_modules\/redis\/index\.js$/,
      find: "self.offline_queue.push(command_obj);",
      replace: '$& new Promise((resolve) => self.setMaxListeners(0).once("ready", resolve));',
      neededBefore: "4.0.0",
    },
  ],
};
