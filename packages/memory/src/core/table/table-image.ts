import { assert } from '@engram/kernel/internal/core';
import type { Column } from '../growable.js';

/**
 * The whole state of a `MemoryTable`. The arrays are those of the table, not copies, so an image is valid until the table
 * changes. It can be written to a file, or read by another thread if the arrays are in shared memory.
 */
export interface TableImage {
  readonly numbers: readonly number[];
  readonly arrays: readonly Column[];
}

/** A part of a table. It reads the values in the order in which it wrote them. */
export interface ImagePart {
  writeTo(image: ImageWriter): void;
  readFrom(image: ImageReader): void;
}

export class ImageWriter implements TableImage {
  readonly numbers: number[] = [];
  readonly arrays: Column[] = [];

  addNumbers(...numbers: readonly number[]): void {
    this.numbers.push(...numbers);
  }

  addArrays(...arrays: readonly Column[]): void {
    this.arrays.push(...arrays);
  }
}

export class ImageReader {
  readonly #image: TableImage;
  #numbers = 0;
  #arrays = 0;

  constructor(image: TableImage) {
    this.#image = image;
  }

  number(): number {
    return this.#image.numbers[this.#numbers++]!;
  }

  /** Throws unless the next array is of the same type as `like`. */
  array<A extends Column>(like: A): A {
    const array = this.#image.arrays[this.#arrays++];
    assert(array?.constructor === like.constructor, 'an image has the arrays of its table in order');
    return array as A;
  }

  /** Throws unless everything was read. */
  end(): void {
    const { numbers, arrays } = this.#image;
    assert(this.#numbers === numbers.length && this.#arrays === arrays.length, 'an image has one table');
  }
}

export function imageOf(part: ImagePart): TableImage {
  const image = new ImageWriter();
  part.writeTo(image);
  return image;
}

/** @param image Has only this part. */
export function readImage(part: ImagePart, image: TableImage): void {
  const reader = new ImageReader(image);
  part.readFrom(reader);
  reader.end();
}
