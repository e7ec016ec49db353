// bcryptjs hashes in pure JavaScript, which is slow in an interpreter.
import bcrypt from "bcryptjs";

// The salt has the default cost, 10.
export const hashesPassword = () => bcrypt.hash("pässword", "$2b$10$N9qo8uLOickgx2ZMRZoMye");
