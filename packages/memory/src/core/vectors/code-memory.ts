/**
 * The memories of code pages. They are shared from the beginning, and a start reads a page straight into one: a copy would double
 * its RAM until the next full collection.
 */
import { fastKernels, plainKernels, type CodeKernels } from './code-kernels.js';
import type { Column } from '../growable.js';
import type { WasmMemory } from '../web-assembly.js';

const PlainMemory = typeof SharedArrayBuffer === 'undefined' ? ArrayBuffer : SharedArrayBuffer;
const kernelsByMemory = new WeakMap<ArrayBufferLike, CodeKernels>();

/** Kernels with a memory of zeros. @param isFast A test can ask for the kernels in JavaScript. */
export function newKernels(bytes: number, isFast = true): CodeKernels {
  const kernels = (isFast ? fastKernels(bytes) : undefined) ?? plainKernels(new PlainMemory(bytes));
  kernelsByMemory.set(kernels.memory, kernels);
  return kernels;
}

/** Makes kernels for a page of another thread. @param handle That of its kernels there. */
export function adoptKernels({ buffer }: Column, handle: WasmMemory | undefined): void {
  kernelsByMemory.set(buffer, (handle && fastKernels(handle)) ?? plainKernels(buffer));
}

/** The kernels in whose memory the array is, if any. */
export function kernelsOf({ buffer }: Column): CodeKernels | undefined {
  return kernelsByMemory.get(buffer);
}
