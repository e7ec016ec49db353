import i18next from "i18next";

export async function readme() {
  await i18next.init({
    lng: "pl",
    fallbackLng: "en",
    resources: {
      en: { translation: { greeting: "Hello {{name}}" } },
      pl: {
        translation: {
          parcels_one: "{{count}} paczka",
          parcels_few: "{{count}} paczki",
          parcels_many: "{{count}} paczek",
        },
      },
    },
  });
  return [i18next.t("greeting", { name: "Ana" }), ...[1, 3, 5].map((count) => i18next.t("parcels", { count }))];
}
