import parsePhoneNumber from "libphonenumber-js";

export function readme() {
  return ["030 901820", "+1 (202) 555-0142", "+44 20 79"].map((text) => {
    const phone = parsePhoneNumber(text, "DE");
    return [phone.country, phone.number, phone.formatInternational(), phone.isValid()];
  });
}
