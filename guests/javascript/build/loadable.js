// Adds the files that no import leads to, but that code may read or load while it runs. ../engine/modules.js loads
// them.
//
// scope.js finds two kinds of such code. A "loading" file loads modules by computed names, as in `require(name)`. A
// "locating" file asks where it is, as with `__dirname`, so it may read the files next to it. If a package has such a
// file, the component gets that package's files.
//
// The component always has the project's own files. But before one can run as a module, it needs a lowered copy, in
// which `async` is rewritten (see lowering.js).
import fs from "node:fs";
import { SourceMap } from "node:module";
import path from "node:path";

import { build } from "esbuild";

import { MODULE_MARK, PACKAGES_FOLDER, PROJECT_FOLDER, packageOf } from "../engine/module-files.js";
import { compileDecorators } from "./decorators.js";
import { readManifest } from "./install.js";
import { isReplaced } from "./libraries.js";
import { LOWERING, finishLowering } from "./lowering.js";
import { refusePackage } from "./refusals.js";
import { compile, defineLocation, instancePath } from "./scope.js";

const MIB = 1024 * 1024;
/** The component gets this much of each package's files, starting with the smallest. */
const MAX_COPIED_BYTES = 2 * MIB;
/** A larger package, such as typescript, isn't bundled just because a string names it. */
const MAX_OPTIONAL_BYTES = 10 * MIB;

export const isCode = (file) => /\.[cm]?[jt]s$/.test(file) && !/\.d\.[cm]?ts$/.test(file);

/** Lists a package's files, without source maps, types, hidden folders and other packages. */
function listFiles(folder) {
  return fs.readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    const file = path.join(folder, entry.name);
    if (entry.isDirectory()) return /^\.|^node_modules$/.test(entry.name) ? [] : listFiles(file);
    if (/\.([cm]?[jt]s\.map|d\.[cm]?ts)$/.test(entry.name)) return [];
    // As in the project, a hidden file may have secrets, and a link may lead to any file.
    return [{ file, size: fs.lstatSync(file).size, mayBeCopied: entry.isFile() && !entry.name.startsWith(".") }];
  });
}

const packageName = (name) => name.split("/", name.startsWith("@") ? 2 : 1).join("/");

/** Returns the strings in these files that name one of `packages`, or a file in one. */
export function findNames(files, packages) {
  const strings = files.flatMap((file) => fs.readFileSync(file, "utf8").match(/(?<=["'`])@?[\w.-][\w./-]*/g) ?? []);
  return [...new Set(strings)].filter((name) => packages.includes(packageName(name)) && !isReplaced(name)).sort();
}

export const listDependencies = (folder) => Object.keys(readManifest(folder).dependencies ?? {});

/** Returns the folders of the packages that contain one of `files`. Only files that are in the bundle count. */
function listPackages(project, { outputs }, files) {
  const inputs = Object.values(outputs).flatMap(({ inputs }) => Object.keys(inputs));
  const found = inputs.map((input) => path.resolve(project, input)).filter((file) => files.has(file));
  return [...new Set(found.flatMap((file) => packageOf(file) ?? []))];
}

/**
 * Collects what a computed name may lead to in `node_modules`.
 *
 * We can't know that name, and can't bundle all packages. So code that loads by computed names gets the dependencies
 * that its strings mention. For example, the package `config` contains the string "js-yaml". So we bundle js-yaml if
 * the project lists it as a dependency.
 */
export class LoadablePackages {
  #project;
  #options;
  /**
   * `{ folder, name, file }` for each module that needs a loader, which is a function in the bundle that runs it. The
   * project or package in `folder` uses `name`, which resolves to `file`.
   */
  #modules;
  /**
   * `{ folder, name, file }` for each name that must resolve, but needs no extra loader. These are packages' own
   * imports, which are bundled anyway, and data files.
   */
  #aliases = [];
  /** The folders of the packages that load by computed names. */
  #loading = new Set();
  /** The folders of the packages whose files a string points to, as in `"dayjs/locale/" + language`. */
  #mentioned = new Set();

  /** `options` let esbuild resolve names. `imports` has pairs of a name that the handler imports, and its file. */
  constructor(project, options, imports) {
    [this.#project, this.#options] = [project, options];
    this.#modules = imports.map(([name, file]) => ({ folder: project, name, file: path.join(project, file) }));
  }

  get hasLoadingPackage() {
    return this.#loading.size > 0;
  }

  /** The files that the bundle must have loaders for. */
  listFiles() {
    return [...new Set(this.#modules.map(({ file }) => file))];
  }

  /** Adds the names that the project or package in `folder` mentions. */
  async addNames(folder, names) {
    const isKnown = (name) =>
      [...this.#modules, ...this.#aliases].some((it) => it.name === name && it.folder === folder);
    const added = names.filter((name) => !isKnown(name));
    if (added.length === 0) return;

    // Only a plugin can ask esbuild to resolve a name.
    const setup = (builder) =>
      builder.onStart(async () => {
        for (const name of added) await this.#addName(builder, folder, name);
      });
    await build({ ...this.#options, stdin: { contents: "" }, plugins: [{ name: "names", setup }] });
  }

  async #addName(builder, folder, name) {
    const resolve = async (name, kind) => (await builder.resolve(name, { kind, resolveDir: folder })).path;
    const find = async (name) => (await resolve(name, "require-call")) || (await resolve(name, "import-statement"));

    const file = await find(name);
    const target = packageOf(file || (await find(packageName(name))));
    if (!target || refusePackage(file || target)) return;
    if (!isCode(file) && !file.endsWith(".json")) {
      if (file) this.#aliases.push({ folder, name, file });
      return void this.#mentioned.add(target);
    }

    // If the handler imports this name too, use the same file. Another build of the package, such as its CommonJS one,
    // would have separate state.
    const imported = this.#modules.find((it) => it.name === name && packageOf(it.file) === target);
    if (imported || listFiles(target).reduce((sum, { size }) => sum + size, 0) <= MAX_OPTIONAL_BYTES)
      this.#modules.push({ folder, name, file: imported?.file ?? file });
  }

  /**
   * Searches each bundled package that has a `loading` file for the names that it may load, and adds them. Returns
   * whether that has added modules, so that we must bundle again.
   */
  async searchPackages(metafile, loading) {
    const before = this.listFiles().length;
    for (const folder of listPackages(this.#project, metafile, loading)) {
      if (this.#loading.has(folder)) continue;
      this.#loading.add(folder);

      const toPath = (input) => path.resolve(this.#project, input);
      const inputs = Object.entries(metafile.inputs).filter(([input]) => packageOf(toPath(input)) === folder);
      const imports = inputs.flatMap(([, { imports }]) => imports).filter((it) => /^[@\w]/.test(it.original ?? ""));
      this.#aliases.push(...imports.map((it) => ({ folder, name: it.original, file: toPath(it.path) })));

      const files = inputs.map(([input]) => toPath(input));
      await this.addNames(folder, findNames(files, [this.#project, folder].flatMap(listDependencies)));
    }
    return this.listFiles().length > before;
  }

  /**
   * Returns the index with which ../engine/modules.js resolves a name without reading files:
   *
   * - `names` maps `PACKAGE_FOLDER:NAME` to a path. For the project's own code, the key is `:NAME`.
   * - `packages` has the folders in which the runtime may search for other names.
   * - `dependencies` has the names in the project's package.json.
   */
  createIndex() {
    const toPath = (file) => instancePath(this.#project, file);
    const toRow = ({ folder, name, file }) => [
      `${folder === this.#project ? "" : toPath(folder)}:${name}`,
      toPath(file),
    ];
    // A package may also load one of the project's dependencies on the project's behalf, with `createRequire`.
    const dependencies = listDependencies(this.#project);
    const forProject = this.#modules.filter(({ name }) => dependencies.includes(packageName(name)));
    const modules = [...forProject.map((it) => ({ ...it, folder: this.#project })), ...this.#aliases, ...this.#modules];
    return {
      names: Object.fromEntries(modules.filter(({ file }) => fs.existsSync(file)).map(toRow)),
      // Leave out packages with `exports` in their package.json. That field can map a name to any file, so searching by
      // path could find the wrong one.
      packages: [...this.#loading, ...this.#mentioned].filter((folder) => !readManifest(folder).exports).map(toPath),
      dependencies,
    };
  }

  /**
   * Copies packages' files into the component. For the packages in `#loading` and `#mentioned`, we copy data files and
   * the code that isn't bundled. For other packages with a `locating` file, we copy only data files. Returns the paths
   * of the originals.
   */
  async copyFiles(work, metafile, locating) {
    const target = path.join(work, "files", PACKAGES_FOLDER);
    fs.rmSync(target, { recursive: true, force: true });

    const bundled = new Set(Object.keys(metafile.inputs).map((input) => path.resolve(this.#project, input)));
    const withCode = new Set([...this.#loading, ...this.#mentioned]);
    const folders = [...new Set([...withCode, ...listPackages(this.#project, metafile, locating)])];
    for (const folder of folders) {
      const isWanted = (file) => !isCode(file) || (withCode.has(folder) && !bundled.has(file));
      await copyPackage(this.#project, folder, target, isWanted);
    }
    return folders.flatMap(listFiles).map(({ file }) => path.relative(this.#project, file));
  }
}

async function copyPackage(project, folder, target, isWanted) {
  let room = MAX_COPIED_BYTES;
  for (const { file, size, mayBeCopied } of listFiles(folder).sort((a, b) => a.size - b.size)) {
    // For a file that we leave out, we write a marker. Using the file is then a clear error. If it were missing, the
    // package might take it for an optional file, and silently go on without it.
    let contents = MODULE_MARK;
    if (mayBeCopied && isWanted(file) && size <= room) {
      room -= size;
      contents = isCode(file) ? await lowerModule(project, file) : fs.readFileSync(file);
    }
    write(path.join(target, instancePath(project, file)), contents);
  }
}

/** Returns the path of a module's lowered copy. Unlike `instancePath`, it differs for `util.js` and `../util.js`. */
export const copyPath = (project, file) => `/${path.relative(project, file).replace(/(?<=^|\/)\.\.\//g, ".parent/")}`;

/** Replaces the lowered copies of the project's modules by those of `files`. */
export async function copyProjectModules(project, work, files) {
  const folder = path.join(work, "files", PROJECT_FOLDER);
  fs.rmSync(folder, { recursive: true, force: true });
  const copy = async (file) => write(path.join(folder, copyPath(project, file)), await lowerModule(project, file));
  await Promise.all(files.map(copy));
}

function write(file, contents) {
  fs.mkdirSync(path.dirname(file), { recursive: true });
  fs.writeFileSync(file, contents);
}

/** Returns a module in the format that ../engine/module-files.js describes. */
async function lowerModule(project, file) {
  const filename = instancePath(project, file);
  const source = compileDecorators(project, file, fs.readFileSync(file, "utf8")).replace(/^#!.*/, "");
  const define = { "import.meta": defineLocation(filename)["import.meta"] };
  const options = { ...LOWERING, define, format: "cjs", metafile: true };
  // Change the ending `.mjs` to `.js`. In an `.mjs` file, esbuild would treat the imported modules as plain CommonJS,
  // although they may be ES modules that we have converted.
  const name = file.replace(/\.[cm](?=[jt]s$)/, ".");

  try {
    const mapOptions = { outfile: "module.js", sourcemap: "external", sourcesContent: false };
    const { outputFiles, metafile } = await compile(name, source, { ...options, ...mapOptions });
    const [map, code] = [".map", ".js"].map((ending) => outputFiles.find((it) => it.path.endsWith(ending)).text);

    const sourceMap = new SourceMap(JSON.parse(map));
    const lines = code.split("\n").map((text, line) => sourceMap.findEntry(line, text.length).originalLine + 1 || 0);
    const isEsModule = Object.values(metafile.inputs).some(({ format }) => format === "esm");
    return `${MODULE_MARK}${JSON.stringify(lines)}\n${isEsModule ? '"use strict";' : ""}${finishLowering(code)}`;
  } catch (failure) {
    if (!failure.errors) throw failure;
    // Most of these files never run, so they must not stop the build.
    const message = `can't load ${filename} by a computed name: ${failure.errors[0].text}`;
    return `${MODULE_MARK}[]\nthrow new SyntaxError(${JSON.stringify(message)});`;
  }
}
