const AUTH = /\/google-auth-library\/build\/src\/auth\/googleauth\.js$/;

export default {
  patches: [
    // Without the grant, the library would try to start gcloud, and then ask the metadata server for seconds.
    { file: AUTH, find: "async getDefaultServiceProjectId() {", replace: "$& return null;" },
    { file: AUTH, find: "async getGCEProjectId() {", replace: "$& if (!(await this._checkIsGCE())) return null;" },
    { file: AUTH, find: "gcpMetadata.getGCPResidency()", replace: "Boolean(process.env.GCE_METADATA_HOST)" },
  ],
  runtime: "./runtime.js",
};
