// Installs packages with npm. Their install scripts never run.
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";

import { FRAMEWORK } from "../triggers/cloud-run/framework.js";
import { BuildError } from "./errors.js";

/** The folder of build.js. */
export const BUILDER = fileURLToPath(new URL("..", import.meta.url));

/**
 * package.json or the lock file counts as changed only if it was modified more than this long after the last
 * installation.
 */
const TOLERANCE_MILLISECONDS = 1000;

const OTHER_MANAGERS = { "yarn.lock": "yarn", "pnpm-lock.yaml": "pnpm", "bun.lock": "bun" };

function npm(folder, ...command) {
  const options = ["--ignore-scripts", "--no-audit", "--no-fund", "--loglevel=error"];
  const { error, status } = spawnSync("npm", [...command, ...options], {
    cwd: folder,
    stdio: ["ignore", "ignore", "inherit"],
  });
  if (error) throw new BuildError(`can't start npm; install it: ${error.message}`);
  if (status !== 0) throw new BuildError(`\`npm ${command[0]}\` failed in ${folder}`);
}

/**
 * Returns the path of npm's record of an installation. npm writes it last, so packages without it may be incomplete.
 */
const recordIn = (folder) => path.join(folder, "node_modules/.package-lock.json");

/** Runs `npm install` in `folder`. `root` is the folder that has `node_modules`; in a workspace, that is a parent. */
function install(folder, root, ...values) {
  const modules = path.join(root, "node_modules");
  const isNew = !fs.existsSync(modules);
  fs.rmSync(recordIn(root), { force: true });
  try {
    npm(folder, "install", ...values);
  } catch (error) {
    // The next run of npm would keep a package that is only partly unpacked. So remove `node_modules`, but only if this
    // run created it. An older one may have files from the user.
    if (isNew) fs.rmSync(modules, { recursive: true, force: true });
    throw error;
  }
}

/** The folder that all projects share. `installTools` sets it. */
let tools;

/** Installs our own packages, and links them into the builder's folder. */
export function installTools(folder) {
  tools = folder;
  const packages = installPackages(BUILDER, "javascript", "the compiler for JavaScript");
  const link = path.join(BUILDER, "node_modules");
  fs.rmSync(link, { force: true });
  fs.symlinkSync(packages, link);
}

/** Installs what the lock file in `source` lists, once for all projects. Returns the folder `node_modules`. */
export function installPackages(source, name, description) {
  const lock = fs.readFileSync(path.join(source, "package-lock.json"));
  const folder = path.join(tools, `${name}-${createHash("sha256").update(lock).digest("hex").slice(0, 16)}`);

  if (!fs.existsSync(folder)) {
    console.error(`installing ${description} (once)`);
    // Builds may run concurrently. Each installs into its own temporary folder, and the first to finish renames it.
    const draft = fs.mkdtempSync(`${folder}-`);
    try {
      for (const file of ["package.json", "package-lock.json"])
        fs.copyFileSync(path.join(source, file), path.join(draft, file));
      npm(draft, "ci");
      fs.renameSync(draft, folder);
    } catch (error) {
      if (!fs.existsSync(folder)) throw error;
    } finally {
      fs.rmSync(draft, { recursive: true, force: true });
    }
  }
  return path.join(folder, "node_modules");
}

export function readManifest(folder) {
  const file = path.join(folder, "package.json");
  try {
    // Like npm, this skips a byte order mark, and refuses UTF-16.
    const decoder = new TextDecoder("utf-8", { fatal: true });
    return fs.existsSync(file) ? JSON.parse(decoder.decode(fs.readFileSync(file))) : {};
  } catch (error) {
    throw new BuildError(`can't read ${file}: ${error.message}`);
  }
}

/** Returns the text without comments. It may still have trailing commas, which JSON doesn't allow. */
function readTsconfig(project) {
  const file = path.join(project, "tsconfig.json");
  if (!fs.existsSync(file)) return "";
  // Strings match first and stay, because a pattern for files can look like a comment.
  return fs.readFileSync(file, "utf8").replace(/("(?:\\.|[^"\\])*")|\/\/.*|\/\*[^]*?\*\//g, "$1");
}

/** Returns the nearest tsconfig.json, which is the one that esbuild uses for this file. */
export const findTsconfig = (file) =>
  parents(path.dirname(file))
    .map((folder) => path.join(folder, "tsconfig.json"))
    .find(fs.existsSync);

/** Whether `name` exists in the project or above it. In a workspace, packages and lock files are in a parent folder. */
const existsAround = (project, name) => parents(project).some((folder) => fs.existsSync(path.join(folder, name)));

/** Whether an import leads into one of the `devDependencies` that isn't installed. */
export const isMissingDevDependency = (project, specifier) =>
  Object.keys(readManifest(project).devDependencies ?? {}).some(
    (name) => `${specifier}/`.startsWith(`${name}/`) && !existsAround(project, `node_modules/${name}`),
  );

/**
 * Whether to install `devDependencies` from the start. Most are large tools that a build doesn't need, so we usually
 * wait until an import fails. That doesn't work for a package that tsconfig.json extends, or for the AWS SDK. Without
 * those, the build would succeed, but with a different result.
 */
function needsDevDependencies(project, names) {
  const bases = /"extends"\s*:\s*("[^"]*"|\[[^\]]*\])/.exec(readTsconfig(project))?.[1] ?? "";
  // Projects list the AWS SDK in `devDependencies` because Lambda provides it. If we skipped it, `installProvided`
  // would install it without regard to the listed version.
  return names.some((name) => name.startsWith("@aws-sdk/") || bases.includes(`"${name}`));
}

/** Installs what package.json lists, if something is missing, the list has changed, or the last installation failed. */
export function installDependencies(project, { withDev = false } = {}) {
  const { dependencies, devDependencies } = readManifest(project);
  // The runtime replaces Google's Functions Framework, so that package needn't be installed.
  delete dependencies?.[FRAMEWORK];
  withDev ||= needsDevDependencies(project, Object.keys(devDependencies ?? {}));
  const names = Object.keys({ ...dependencies, ...(withDev && devDependencies) });
  if (names.length === 0) return;

  const exists = (name) => existsAround(project, name);
  const isMissing = (name) => !exists(`node_modules/${name}`);
  const otherLock = !fs.existsSync(path.join(project, "package-lock.json")) && Object.keys(OTHER_MANAGERS).find(exists);
  if (otherLock) {
    // The project uses another package manager. We don't run npm, which would ignore the locked versions.
    const missing = Object.keys(dependencies ?? {}).find(isMissing);
    if (missing) throw new BuildError(`${missing} isn't installed; run \`${OTHER_MANAGERS[otherLock]} install\``);
    return;
  }

  const changedAt = (file) => fs.statSync(file, { throwIfNoEntry: false })?.mtimeMs;
  // The folder that got the last installation: the project, or a workspace around it.
  const root =
    parents(project).find(
      (folder) => changedAt(recordIn(folder)) && (folder === project || readManifest(folder).workspaces),
    ) ?? project;
  const record = recordIn(root);
  const isStale = [path.join(project, "package.json"), path.join(root, "package-lock.json")].some(
    (file) => changedAt(file) > changedAt(record) + TOLERANCE_MILLISECONDS,
  );
  if (changedAt(record) && !isStale && !names.some(isMissing)) return;

  console.error("installing the packages of package.json, without their install scripts");
  // Keep including `devDependencies` once they are installed, because `--omit=dev` would remove them.
  install(project, root, "--no-save", withDev || hasInstalledDev(record) ? "--include=dev" : "--omit=dev");
}

function hasInstalledDev(record) {
  const { packages = {} } = fs.existsSync(record) ? JSON.parse(fs.readFileSync(record, "utf8")) : {};
  return Object.values(packages).some(({ dev }) => dev);
}

const parents = (folder) => (folder === path.dirname(folder) ? [folder] : [folder, ...parents(path.dirname(folder))]);

/** The lock files of the project, and of a workspace around it. */
export function lockFiles(project) {
  const names = ["package-lock.json", ...Object.keys(OTHER_MANAGERS)];
  return parents(project)
    .flatMap((folder) => names.map((name) => path.join(folder, name)))
    .filter((file) => fs.existsSync(file));
}

/** Returns the folder for the packages that Lambda has built in (the AWS SDK), if a project doesn't list them. */
export const providedModules = (work) => path.join(work, "provided", "node_modules");

/**
 * Removes the packages of a failed `installProvided`. Otherwise the next build would use them, although they may be
 * incomplete.
 */
export function removeIncompleteProvided(work) {
  const folder = path.dirname(providedModules(work));
  if (!fs.existsSync(recordIn(folder))) fs.rmSync(folder, { recursive: true, force: true });
}

export function installProvided(work, names) {
  console.error(
    `installing ${names.join(", ")}, as Lambda provides them; to choose a version, list them in package.json`,
  );
  const folder = path.dirname(providedModules(work));
  fs.mkdirSync(folder, { recursive: true });
  if (!fs.existsSync(path.join(folder, "package.json"))) fs.writeFileSync(path.join(folder, "package.json"), "{}");
  install(folder, folder, ...names.map((name) => `${name}@3`));
}
