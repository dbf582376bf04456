/** A preload that works around what Wine 8 lacks. */
import { statSync, truncateSync } from 'node:fs';
import { join } from 'node:path';

interface Environment {
  open(options: { readonly path: string }, flags: number, jsFlags: number): unknown;
  close(): void;
}

const remapChunks = 0x400_0000;
const fileBytes = 256 * 1_048_576;

// Wine refuses the delay of TCP keep-alive, and libuv then fails the connection.
const internals = process as unknown as { binding(name: string): { TCP: { prototype: object } } };
Object.assign(internals.binding('tcp_wrap').TCP.prototype, { setKeepAlive: () => 0 });

// On Windows lmdb maps more than its file holds and commits pages as the file grows, and Wine can do neither. So the
// file gets its full size at once, and lmdb maps it in chunks.
const dlopen = process.dlopen.bind(process);
process.dlopen = (module, file) => {
  dlopen(module, file);
  if (!file.includes('lmdb')) return;
  const { exports } = module as { exports: { Env: new () => Environment } };
  const { Env } = exports;
  exports.Env = function () {
    const environment = new Env();
    const open = environment.open.bind(environment);
    const value: Environment['open'] = (options, flags, jsFlags) => {
      const data = join(options.path, 'data.mdb');
      if (statSync(data, { throwIfNoEntry: false })?.size !== fileBytes) {
        const first = new Env();
        first.open(options, flags | remapChunks, jsFlags);
        first.close();
        truncateSync(data, fileBytes);
      }
      return open(options, flags | remapChunks, jsFlags);
    };
    return Object.defineProperty(environment, 'open', { value });
  } as unknown as typeof Env;
  exports.Env.prototype = Env.prototype as Environment;
};
