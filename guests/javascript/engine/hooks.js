// The places where a folder in ../libraries/ can change what the runtime does. That folder's runtime.js adds entries to
// these lists. Each comment describes one entry.

export const hooks = {
  /** `[pattern, advice]`. If an error's message matches the pattern, the log shows the advice after the match. */
  errorAdvice: [],
  /**
   * `[pattern, advice]`. A handler's queries for DNS records always fail. If the queried name matches the pattern, the
   * error has this advice.
   */
  dnsAdvice: [],
  /** `(error) => cause`, for errors that don't use the property `cause`. It returns undefined for other errors. */
  causeFinders: [],
  /**
   * `(exported, file, importedFiles) => exported`. It can replace what the handler's own code gets from a package.
   * `file` is the imported file, and `importedFiles` lists every file that the handler imports from packages.
   */
  exportWrappers: [],
  /** `(handler) => boolean`: whether a library has marked an exported Cloud Run function as one for CloudEvents. */
  cloudEventChecks: [],
};
