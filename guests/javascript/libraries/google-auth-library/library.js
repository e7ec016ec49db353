const AUTH = /\/google-auth-library\/build\/src\/auth\/googleauth\.js$/;

export default {
  patches: [
    // Without `grants.google_service_account`, the library would try to start gcloud, and then wait seconds for the
    // metadata server.
    { file: AUTH, find: "async getDefaultServiceProjectId() {", replace: "$& return null;" },
    { file: AUTH, find: "async getGCEProjectId() {", replace: "$& if (!(await this._checkIsGCE())) return null;" },
    { file: AUTH, find: "gcpMetadata.getGCPResidency()", replace: "Boolean(process.env.GCE_METADATA_HOST)" },
  ],
  runtime: "./runtime.js",
};
