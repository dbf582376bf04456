/**
 * nanoid and uuid draw the bytes of many ids at once, and keep them in a variable of their module. Such a pool would carry real
 * bytes into a run, and seeded ones out of it. Both refill a pool whose `length` is too small, so it is made to look empty to
 * everybody but the one who has filled it. `npm run test:dependencies` checks this against their releases.
 */
type Trap = (...args: never[]) => unknown;

const poolingFile = /node_modules[\\/](nanoid[^\\/]*[\\/]index|uuid[^\\/]*[\\/]dist[\w\\/-]*rng)\.c?js/;
const poolBytesMin = 128;
/** Marks the replacement of `toString`, for all copies of this module. */
const refill = Symbol.for('engram.netsim.refill');

/** Whether nanoid 6 has begun to fill its pool, and is asking for more bytes. */
export const isRefilling = (): boolean => refill in Buffer.prototype.toString;

/** Called after `trap` has filled `bytes`, inside a simulation or outside. */
export function claimPool(bytes: object, trap: Trap, caller: () => unknown): void {
  const [site, above] = callSites(trap);
  if (!poolingFile.test(site?.getFileName() ?? '')) return;
  const filler = caller();
  const { byteLength } = bytes as Uint8Array;
  if (site!.getFunctionName() !== 'fillRandom') {
    if (byteLength >= poolBytesMin)
      Object.defineProperty(bytes, 'length', { get: () => (caller() === filler ? byteLength : 0), configurable: true });
  } else if (!/\brandom$/.test(above?.getFunctionName() ?? '') && !isRefilling())
    // The size of this pool depends on earlier runs, so a process takes only one id from it.
    claimText(() => filler === undefined && caller() === undefined);
}

/** nanoid 6 turns the bytes into a string at once. It gets an object that acts as that string. */
function claimText(isVisible: () => boolean): void {
  const { toString } = Buffer.prototype as Buffer;
  function once(this: Buffer, ...args: Parameters<Buffer['toString']>): unknown {
    Buffer.prototype.toString = toString;
    const text = toString.apply(this, args);
    if (!poolingFile.test(callSites(once)[0]?.getFileName() ?? '')) return text;
    return Object.create(String.prototype, {
      length: { get: () => (isVisible() ? text.length : 0) },
      toString: { value: () => text },
    });
  }
  Buffer.prototype.toString = Object.assign(once, { [refill]: true });
}

function callSites(trap: Trap): NodeJS.CallSite[] {
  const { prepareStackTrace, stackTraceLimit } = Error;
  const at: { stack?: NodeJS.CallSite[] } = {};
  Object.assign(Error, { stackTraceLimit: 3, prepareStackTrace: (_: Error, sites: NodeJS.CallSite[]) => sites });
  Error.captureStackTrace(at, trap);
  const sites = at.stack;
  Object.assign(Error, { prepareStackTrace, stackTraceLimit });
  return Array.isArray(sites) ? sites.filter((site) => !site.getFileName()?.startsWith('node:')) : [];
}
