/** Puts the rules of another system in front of the functions of Node on Linux. */
import dgram from 'node:dgram';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { basename, dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';

type Call = (this: unknown, ...args: unknown[]) => unknown;

/** Gets the arguments of a call, and may change them or throw. What it returns gets the result, and may do the same. */
export type Rule = (args: unknown[]) => ((result: never) => void) | void;

/** The functions of `node:fs` as they were, for the rules themselves. */
export const real: typeof fs = { ...fs };

/** Has the files of the test, and in `processes/` a file for each process whose open files count. */
export const scratch = process.env['IMITATION_DIRECTORY']!;

let depth = 0;

/** An error as libuv reports it. */
export function systemError(code: string, syscall: string, path: unknown = ''): Error {
  return Object.assign(new Error(`${code}: imitated, ${syscall} '${String(path)}'`), { code, syscall, path });
}

/** Applies a rule to a function of `node:fs` in its three forms. */
export function onFileCall(name: string, rule: Rule): void {
  wrap(fs, `${name}Sync`, rule, 'returns');
  wrap(fs, name, rule, 'calls back');
  wrap(fs.promises, name, rule, 'resolves');
  syncBuiltinESMExports();
}

/** Applies a rule to a function that takes a descriptor, and to the method of a FileHandle that does the same. */
export function onDescriptorCall(name: string, method: string, rule: (fd: number) => void): void {
  onFileCall(name, ([fd]) => rule(fd as number));
  onFileCall('open', () => (opened: number | fs.promises.FileHandle) => {
    if (typeof opened !== 'number') wrap(opened, method, () => rule(opened.fd), 'resolves');
  });
}

/** Applies a rule to any synchronous function. */
export function onCall(owner: object, name: string, rule: Rule): void {
  wrap(owner, name, rule, 'returns');
  syncBuiltinESMExports();
}

function wrap(owner: object, name: string, rule: Rule, style: 'returns' | 'calls back' | 'resolves'): void {
  const functions = owner as Record<string, Call | undefined>;
  const original = functions[name];
  if (original === undefined) return;
  const before = (args: unknown[]) => (depth > 0 ? undefined : insideRule(() => rule(args)));
  const after = (check: ReturnType<Rule>, result: unknown) => (
    check && insideRule(() => check(result as never)), result
  );
  const forms: Record<typeof style, Call> = {
    returns(...args) {
      const check = before(args);
      return after(check, original.apply(this, args));
    },
    async resolves(...args) {
      const check = before(args);
      return after(check, await original.apply(this, args));
    },
    'calls back'(...args) {
      const callback = args.pop() as Call;
      try {
        const check = before(args);
        original.call(this, ...args, (error: unknown, result: unknown) => {
          try {
            if (!error) after(check, result);
          } catch (refusal) {
            return callback(refusal);
          }
          return callback(error, result);
        });
      } catch (error) {
        process.nextTick(callback, error);
      }
    },
  };
  functions[name] = Object.assign(forms[style], original);
}

/** The functions of Node call each other, so the calls of a rule would meet the rules again. */
function insideRule<Result>(work: () => Result): Result {
  depth++;
  try {
    return work();
  } finally {
    depth--;
  }
}

/** The functions that take paths, and how many. */
const pathCalls = Object.entries({
  1: 'access appendFile chmod lstat mkdir mkdtemp open opendir readFile readdir realpath rm rmdir stat statfs truncate unlink writeFile',
  2: 'copyFile cp link rename',
}).flatMap(([count, names]) => names.split(' ').map((name) => [name, Number(count)] as const));

/** Applies a rule to every absolute path that is given to `node:fs`. Rules that are added later run earlier. */
export function onPath(rule: (path: string, call: string) => string | void): void {
  for (const [name, count] of pathCalls)
    onFileCall(name, (args) => {
      for (const [at, given] of args.slice(0, count).entries()) {
        if (typeof given !== 'string' && !(given instanceof URL)) continue;
        const path = resolve(given instanceof URL ? fileURLToPath(given) : given);
        const changed = rule(path, name) ?? path;
        if (changed !== path) args[at] = changed;
      }
    });
}

/** What macOS and Windows share: the name of the platform, names of files that ignore case, and no `/proc` or `/sys`. */
export function imitate(platform: NodeJS.Platform): void {
  // Node itself and the loaders of native code must still see Linux.
  Object.defineProperty(process, 'platform', {
    get: function get() {
      const caller: { stack?: string } = {};
      Error.captureStackTrace(caller, get);
      const frame = String(caller.stack).split('\n')[1] ?? '';
      return /[( ]node:|node_modules\/(node-gyp-build|detect-libc|lmdb|esbuild)/.test(frame) ? 'linux' : platform;
    },
  });
  real.writeFileSync(join(scratch, 'processes', String(process.pid)), '');
  onPath((path, call) => {
    if (/^\/(proc|sys)\//.test(path)) throw systemError('ENOENT', call, path);
    return ignoringCase(path);
  });
}

function ignoringCase(path: string): string {
  if (!path.startsWith(`${scratch}/`) || real.existsSync(path)) return path;
  const parent = ignoringCase(dirname(path));
  const name = basename(path);
  const siblings = attempt(() => real.readdirSync(parent)) ?? [];
  return join(parent, siblings.find((other) => other.toLowerCase() === name.toLowerCase()) ?? name);
}

/** Undefined if it throws, as when a process or a file has just gone. */
export function attempt<Result>(work: () => Result): Result | undefined {
  try {
    return work();
  } catch {
    return undefined;
  }
}

/** Takes a lock that ends with the descriptor, as that of either system does. If another has it, closes the file and returns false. */
export function lockOpened(opened: number | fs.promises.FileHandle): boolean {
  const addOn = { exports: {} as { tryLock(fd: number, offset: number, length: number, exclusive: boolean): void } };
  process.dlopen(addOn, process.env['IMITATION_LOCK_ADD_ON']!);
  try {
    addOn.exports.tryLock(typeof opened === 'number' ? opened : opened.fd, 0, 0, true);
    return true;
  } catch {
    if (typeof opened === 'number') real.closeSync(opened);
    else void opened.close();
    return false;
  }
}

/** Makes binding a UDP socket fail for some addresses. */
export function refuseUdpBind(isRefused: (address: string) => boolean): void {
  const prototype = dgram.Socket.prototype as unknown as { bind: Call };
  const { bind } = prototype;
  prototype.bind = function (...args) {
    const address = (args[0] as { address?: string } | undefined)?.address ?? args[1];
    if (typeof address !== 'string' || !isRefused(address)) return bind.apply(this, args);
    process.nextTick(() => (this as dgram.Socket).emit('error', systemError('EADDRNOTAVAIL', 'bind', address)));
    return this;
  };
}
