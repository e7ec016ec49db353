export default {
  // bcryptjs works, but an interpreter needs many seconds for one hash.
  refuses: { bcrypt: "is a native addon; hash passwords with scrypt() or pbkdf2() of node:crypto" },
};
