// The places where a folder in ../libraries/ can change what the runtime does. Its runtime.js adds to these lists.

export const hooks = {
  /** `[pattern, advice]`. If an error's message matches the pattern, the log shows the advice after the match. */
  errorAdvice: [],
  /** `[pattern, advice]`. DNS queries always fail. If the name matches the pattern, the error has this advice. */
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
