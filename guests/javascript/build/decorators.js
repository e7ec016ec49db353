// Supports the option `emitDecoratorMetadata` of tsconfig.json, which records the types of decorated members. esbuild
// ignores that option. Without the metadata, NestJS would silently skip the validation of a message. So TypeScript
// itself compiles the files that have decorators.
import { createRequire } from "node:module";
import path from "node:path";

import { BUILDER, findTsconfig, installPackages, readManifest } from "./install.js";

const DECORATOR = /(^|[(,])\s*@[A-Za-z_$]/m;

/** Maps the path of a tsconfig.json to a function that compiles a file, or to undefined if the option is off. */
const compilers = new Map();

/** Returns the code that esbuild should get for one of the project's files. Most files stay as they are. */
export function compileDecorators(project, file, code) {
  const tsconfig = /\.[cm]?ts$/.test(file) && DECORATOR.test(code) && findTsconfig(file);
  if (!tsconfig) return code;
  if (!compilers.has(tsconfig)) compilers.set(tsconfig, createCompiler(project, tsconfig));
  return compilers.get(tsconfig)?.(file) ?? code;
}

function createCompiler(project, tsconfig) {
  const packages = installPackages(path.join(BUILDER, "typescript"), "typescript", "TypeScript, for decorators");
  const typescript = createRequire(import.meta.url)(path.join(packages, "typescript"));
  // We ignore errors in tsconfig.json, because esbuild reports them. We also skip listing the project's files, which
  // would only take time.
  const reader = { ...typescript.sys, readDirectory: () => [], onUnRecoverableConfigFileDiagnostic() {} };
  const given = typescript.getParsedCommandLineOfConfigFile(tsconfig, {}, reader)?.options;
  if (!given?.emitDecoratorMetadata || !given.experimentalDecorators) return undefined;

  const { ModuleKind, ModuleResolutionKind, ScriptTarget } = typescript;
  const { baseUrl, paths, pathsBasePath, strict, strictNullChecks, useDefineForClassFields } = given;
  const options = {
    ...{ baseUrl, paths, pathsBasePath, strict, strictNullChecks, useDefineForClassFields },
    ...{ emitDecoratorMetadata: true, experimentalDecorators: true, esModuleInterop: true, inlineSourceMap: true },
    ...{ noCheck: true, noLib: true, types: [] },
    module: readManifest(project).type === "module" ? ModuleKind.ESNext : ModuleKind.CommonJS,
    moduleResolution: ModuleResolutionKind.Bundler,
    // Use ES2021 at least. For older targets, TypeScript would rewrite `async`, which lowering.js must do instead.
    target: Math.max(given.target ?? 0, ScriptTarget.ES2021),
  };

  // The metadata depends on whether an imported name is a class, an enum or only a type. So TypeScript reads the
  // project's other files too. We hide `node_modules` from it, because reading those types would take seconds, and it
  // can do without them.
  const host = typescript.createCompilerHost(options);
  const [{ getSourceFile }, parsed] = [host, new Map()];
  host.getSourceFile = (file, ...rest) => {
    if (!parsed.has(file) && !file.includes("/node_modules/")) parsed.set(file, getSourceFile(file, ...rest));
    return parsed.get(file);
  };

  return (file) => {
    const program = typescript.createProgram([file], options, host);
    let code;
    program.emit(program.getSourceFile(file), (_, text) => (code = text));
    return code;
  };
}
