import * as cheerio from "cheerio";

export function readme() {
  const $ = cheerio.load('<ul><li data-sku="A-1">Tea &amp; milk<li data-sku="B-2" class="sold-out">Café</ul>');
  const products = $("li")
    .toArray()
    .map((item) => [$(item).attr("data-sku"), $(item).text()]);
  $(".sold-out").remove();
  $("ul").addClass("available");
  return [products, $.html()];
}
