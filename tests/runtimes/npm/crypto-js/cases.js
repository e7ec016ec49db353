import CryptoJS from "crypto-js";

export function readme() {
  const payment = JSON.stringify({ order: 7, cents: 1650 });
  const encrypted = CryptoJS.AES.encrypt(payment, "test-secret").toString();
  return {
    digest: CryptoJS.SHA256(payment).toString(),
    signature: CryptoJS.HmacSHA512(payment, "test-secret").toString(CryptoJS.enc.Base64),
    decrypted: CryptoJS.AES.decrypt(encrypted, "test-secret").toString(CryptoJS.enc.Utf8),
  };
}
