import qs from "qs";

export function readme() {
  const form = qs.parse("customer[name]=Ren%C3%A9+Roy&items[0][sku]=A-1&items[1][sku]=B-2&tags[]=gift");
  return [form, qs.stringify(form)];
}
