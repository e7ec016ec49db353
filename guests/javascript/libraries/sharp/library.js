export default {
  refuses: { sharp: "is a native addon; use jimp" },
};
