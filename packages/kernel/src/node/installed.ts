/** Finds what a bundler cannot include, such as a native add-on or the script of a thread. */
import { Module } from 'node:module';
import { isAbsolute } from 'node:path';
import { EngramError } from '../errors.js';

/**
 * The path of a file of an installed package.
 *
 * @param from The caller's `import.meta.url`.
 * @throws EngramError `invalid_config` if it is not installed
 */
export function resolveInstalled(name: string, from?: string): string {
  let cause: unknown;
  for (const place of places(from)) {
    try {
      return requireAt(place).resolve(name);
    } catch (error) {
      cause = error;
    }
  }
  const [needed] = /^(?:@[^/]+\/)?[^/]+/.exec(name)!;
  throw new EngramError('invalid_config', `${needed} is not installed where this program runs.`, {
    hint: `A bundle cannot contain it. Keep ${needed} in a node_modules directory beside the bundle, or above it.`,
    cause,
  });
}

/** Loads what `resolveInstalled` finds. */
export function requireInstalled(name: string, from?: string): unknown {
  const path = resolveInstalled(name, from);
  return requireAt(path)(path);
}

/**
 * Loads a CommonJS dependency in a bundle. One in the ESM format of esbuild has no `require` for the modules of Node.js, and
 * looks for a global one. That exists only during `load`.
 */
export function withGlobalRequire<Loaded>(load: () => Loaded): Loaded {
  if ('require' in globalThis) return load();
  Object.assign(globalThis, { require: requireAt(places(undefined)[0] ?? process.execPath) });
  try {
    return load();
  } finally {
    Reflect.deleteProperty(globalThis, 'require');
  }
}

/** In a CommonJS bundle, `import.meta.url` is undefined (esbuild) or a path of the machine that built it (webpack). */
function places(from: string | undefined): string[] {
  const script = typeof __filename === 'string' && isAbsolute(__filename) ? __filename : undefined;
  return [from, script, import.meta.url].filter((place) => place !== undefined);
}

/** webpack would replace a `createRequire` that is imported by name. */
const requireAt = (place: string): NodeJS.Require => Module.createRequire(place);
