export default {
  refuses: { bcrypt: "is a native addon; use bcryptjs" },
};
