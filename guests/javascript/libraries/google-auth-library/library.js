const AUTH = /\/google-auth-library\/build\/src\/auth\/googleauth\.js$/;

export default {
  tested: { "google-auth-library": "11.4.1" },
  patches: [
    // Without `grants.google_service_account`, the library would try to start gcloud, and then wait seconds for the
    // metadata server, to find the project's ID. The next two patches skip those steps.
    { file: AUTH, find: "async getDefaultServiceProjectId() {", replace: "$& return null;", isOptional: true },
    {
      file: AUTH,
      find: "async getGCEProjectId() {",
      replace: "$& if (!(await this._checkIsGCE())) return null;",
      isOptional: true,
    },
    // The library would inspect the machine to learn whether it has a metadata server. We check only the variable that
    // names one.
    {
      file: AUTH,
      find: "gcpMetadata.getGCPResidency()",
      replace: "Boolean(process.env.GCE_METADATA_HOST)",
      neededFrom: "8.9.0",
    },
  ],
  runtime: "./runtime.js",
};
