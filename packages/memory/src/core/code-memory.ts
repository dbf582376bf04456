/** The memories of code pages. A start reads a page straight into one: a copy would double its RAM until the next full collection. */
import { fastKernels, plainKernels, type CodeKernels } from './code-kernels.js';
import type { Column } from './growable.js';

const kernelsByMemory = new WeakMap<ArrayBufferLike, CodeKernels>();

/** Kernels with a memory of zeros. @param isFast A test can ask for the kernels in JavaScript. */
export function newKernels(bytes: number, isFast = true): CodeKernels {
  const kernels = (isFast ? fastKernels(bytes) : undefined) ?? plainKernels(new ArrayBuffer(bytes));
  kernelsByMemory.set(kernels.memory, kernels);
  return kernels;
}

/** The kernels in whose memory the array is, if any. */
export function kernelsOf({ buffer }: Column): CodeKernels | undefined {
  return kernelsByMemory.get(buffer);
}
