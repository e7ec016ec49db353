export default {
  // We don't recommend bcryptjs. It works, but our engine is an interpreter, and needs many seconds for one hash.
  refuses: { bcrypt: "is a native addon; hash passwords with scrypt() or pbkdf2() of node:crypto" },
};
