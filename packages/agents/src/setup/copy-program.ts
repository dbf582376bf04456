/**
 * Copies this program with the packages that it loads, from wherever a package manager has put them. It needs no registry, and the
 * copy has the same versions. `engram setup` and the install from git (`tools/workspace/prepare.mjs`) use it.
 */
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, realpathSync } from 'node:fs';
import { cp } from 'node:fs/promises';
import { basename, dirname, join, relative, sep, toNamespacedPath } from 'node:path';
import { EngramError } from '@engram/kernel';

interface Manifest {
  readonly name: string;
  readonly version: string;
  readonly files?: readonly string[];
  readonly dependencies?: Readonly<Record<string, string>>;
  readonly optionalDependencies?: Readonly<Record<string, string>>;
  readonly peerDependencies?: Readonly<Record<string, string>>;
  readonly peerDependenciesMeta?: Readonly<Record<string, { readonly optional?: boolean }>>;
}

export interface ProgramPackage {
  readonly manifest: Manifest;
  /** Its real directory. */
  readonly source: string;
  /** The names that lead to it in the copy: `['a', 'b']` is `node_modules/a/node_modules/b`. */
  readonly place: readonly string[];
}

const nestingMax = 16;
/** What Node.js never reads. npm would obey the ignore files when it packs the copy. */
const unread = /\.(?:[cm]?ts|tsx|map)$|^\.(?:npm|git)ignore$|^(?:readme|changelog|history)\.md$/i;
/** The other files of onnxruntime-web's `dist` are for browsers, and nine tenths of its size. */
const runtimeForNode = /^ort\.node\.min\.mjs$|^ort-wasm-simd-threaded\.(?:mjs|wasm)$/;

/**
 * The package in `directory` and all that it needs. A package is at the top of the copy, unless another version is there.
 *
 * @throws EngramError `unavailable` if a required package is missing
 */
export function programPackages(directory: string): readonly ProgramPackage[] {
  const manifest = manifestIn(directory);
  const placed = new Map<string, ProgramPackage>();
  placed.set(manifest.name, { manifest, source: realpathSync(directory), place: [manifest.name] });
  for (const user of placed.values())
    for (const [name, isRequired] of needsOf(user.manifest)) {
      const source = findPackage(name, user.source);
      if (source === undefined && !isRequired) continue;
      if (source === undefined || user.place.length > nestingMax)
        throw new EngramError('unavailable', `Engram cannot be copied: ${user.source} has no usable package ${name}`, {
          hint: 'Install Engram again.',
        });
      const visible = [...user.place.map((_, up) => user.place.slice(0, user.place.length - up)), []]
        .map((parent) => placed.get([...parent, name].join(' ')))
        .find((found) => found !== undefined);
      if (visible?.source === source) continue;
      const place = visible === undefined ? [name] : [...user.place, name];
      placed.set(place.join(' '), { manifest: manifestIn(source), source, place });
    }
  return [...placed.values()];
}

/** Tells builds apart that have the same version, as two commits do. A copy has the digest of its original. */
export function programDigest(packages: readonly ProgramPackage[]): string {
  const digest = createHash('sha256');
  for (const id of [...new Set(packages.map(({ manifest }) => `${manifest.name}@${manifest.version}\n`))].sort())
    digest.update(id);
  for (const { manifest, source } of packages) {
    const built = join(source, 'dist');
    if (!isOurs(manifest.name) || !existsSync(built)) continue;
    for (const file of readdirSync(built, { recursive: true, encoding: 'utf8' }).sort())
      if (/\.c?js$/.test(file)) digest.update(readFileSync(join(built, file)));
  }
  return digest.digest('hex').slice(0, 12);
}

/** Writes `node_modules` into `destination`. */
export async function copyPackages(packages: readonly ProgramPackage[], destination: string): Promise<void> {
  for (const { manifest, source, place } of packages)
    await cp(source, join(destination, ...place.flatMap((name) => ['node_modules', name])), {
      recursive: true,
      dereference: true,
      // On Windows some versions of Node.js pass the path with the prefix `\\?\`.
      filter: (file) => isNeeded(manifest, relative(toNamespacedPath(source), toNamespacedPath(file))),
    });
}

function isNeeded({ name, files }: Manifest, path: string): boolean {
  if (path === '') return true;
  const [first = '', second] = path.split(sep);
  if (first === 'node_modules' || unread.test(basename(path))) return false;
  if (name === 'onnxruntime-web' && first === 'dist' && second !== undefined) return runtimeForNode.test(second);
  // In a clone, our packages have more than what they publish.
  return !isOurs(name) || files === undefined || ['package.json', 'LICENSE', ...files].includes(first);
}

/** Each name, and whether it is required. */
function needsOf(manifest: Manifest): Map<string, boolean> {
  const needs = new Map<string, boolean>();
  for (const name of Object.keys(manifest.peerDependencies ?? {})) {
    const isOptional = manifest.peerDependenciesMeta?.[name]?.optional === true;
    // The SDKs with which discovery asks Kubernetes and EC2 are larger than all the rest.
    const isWanted = isOurs(name) || (isOurs(manifest.name) && manifest.name !== '@engram/discovery');
    if (!isOptional || isWanted) needs.set(name, false);
  }
  for (const name of Object.keys(manifest.dependencies ?? {})) needs.set(name, true);
  for (const name of Object.keys(manifest.optionalDependencies ?? {})) needs.set(name, false);
  return new Map([...needs].filter(([name]) => !name.startsWith('@types/')));
}

/** Searches as Node.js does. Its resolver cannot be asked, because most packages do not export their manifest. */
function findPackage(name: string, from: string): string | undefined {
  const candidate = join(from, 'node_modules', name);
  if (existsSync(join(candidate, 'package.json'))) return realpathSync(candidate);
  return dirname(from) === from ? undefined : findPackage(name, dirname(from));
}

function manifestIn(directory: string): Manifest {
  return JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8')) as Manifest;
}

function isOurs(name: string): boolean {
  return name.startsWith('@engram/');
}
