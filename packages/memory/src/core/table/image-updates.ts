/** Keeps another thread's view of an image current. An array in shared memory is sent once. */
import { adoptKernels, kernelsOf } from '../vectors/code-memory.js';
import type { WasmMemory } from '../web-assembly.js';
import type { TableImage } from './table-image.js';

type Arrays = TableImage['arrays'];

/** How an image differs from the one that a thread has. */
export interface ImageUpdate {
  readonly numbers: TableImage['numbers'];
  readonly arrayCount: number;
  /** The places that have another array: a new one, or the place that it had. */
  readonly arrays: readonly (readonly [at: number, array: Arrays[number] | number])[];
  /** The places of the new ones that are pages of codes, each with the `handle` of its kernels. */
  readonly codePages: readonly (readonly [at: number, handle: WasmMemory | undefined])[];
}

/** What a thread that has these arrays lacks of an image. */
export function updateFor(known: Arrays, { numbers, arrays }: TableImage): ImageUpdate {
  const changed: ImageUpdate['arrays'][number][] = [];
  const codePages: ImageUpdate['codePages'][number][] = [];
  let places: Map<Arrays[number], number> | undefined;
  for (let at = 0; at < arrays.length; at++) {
    const array = arrays[at]!;
    if (isSameView(known[at], array)) continue;
    places ??= new Map(known.map((each, place) => [each, place]));
    const place = places.get(array);
    changed.push([at, place ?? array]);
    const kernels = place === undefined ? kernelsOf(array) : undefined;
    if (kernels) codePages.push([at, kernels.handle]);
  }
  return { numbers, arrayCount: arrays.length, arrays: changed, codePages };
}

/** The arrays of the image. It does not read them, so they may be changing. */
export function updated(known: Arrays, update: ImageUpdate): Arrays {
  if (update.arrays.length === 0 && update.arrayCount === known.length) return known;
  const arrays = known.slice(0, update.arrayCount);
  for (const [at, array] of update.arrays) arrays[at] = typeof array === 'number' ? known[array]! : array;
  for (const [at, handle] of update.codePages) adoptKernels(arrays[at]!, handle);
  return arrays;
}

function isSameView(a: Arrays[number] | undefined, b: Arrays[number]): boolean {
  return (
    a === b ||
    (a?.buffer === b.buffer &&
      a.byteOffset === b.byteOffset &&
      a.length === b.length &&
      a.constructor === b.constructor)
  );
}

/** The size of the buffers under `known` that `kept` does not use. */
export function bytesLeftBehind(known: Arrays, kept: Arrays): number {
  const buffers = new Set(known.map(({ buffer }) => buffer));
  for (const { buffer } of kept) buffers.delete(buffer);
  let bytes = 0;
  for (const { byteLength } of buffers) bytes += byteLength;
  return bytes;
}
