import bcrypt from "bcryptjs";

export async function readme() {
  const hash = await bcrypt.hash("green tea", 4);
  return {
    shape: [hash.slice(0, 7), hash.length],
    matches: [await bcrypt.compare("green tea", hash), await bcrypt.compare("black tea", hash)],
    withFixedSalt: bcrypt.hashSync("green tea", "$2b$04$abcdefghijklmnopqrstuu"),
  };
}
