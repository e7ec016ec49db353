import slugify from "slugify";

export function readme() {
  return [
    slugify("Crème brûlée & café, 2 for 5€!", { lower: true, strict: true }),
    slugify("Größe ändern", { locale: "de", replacement: "_" }),
    slugify("Зелёный чай"),
  ];
}
