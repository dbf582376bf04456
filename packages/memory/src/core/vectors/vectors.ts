import { EngramError, type MemoryId } from '@engram/kernel';
import { columnEnd } from './code-page.js';
import type { Filter } from '../filters.js';
import { FloatVectors, type Cosines } from './float-vectors.js';
import { grown, isShared } from '../growable.js';
import type { ImagePart, ImageReader, ImageWriter } from '../table/table-image.js';
import { VectorCodes } from './vector-codes.js';
import { dot } from './vector-page.js';

/** The embedding with which a memory was added to the index. Undefined if its record is damaged. */
export type StoredVectors = (id: MemoryId) => Float32Array | undefined;

/** A recall compares its cue exactly with every vector of a space that has at most so many. */
export const exactVectorsMax = 4_096;
/** Or if they have fewer dimensions. Their nearest neighbours are closer together than codes can tell apart. */
const codedDimensionsMin = 32;
/** A thread gives up a recall that needs a late vector. With a larger share of them, it would do so too often. */
const lateShareMax = 1 / 64;

/**
 * The vectors of one space, all of one dimension. A small space has them as floats. A large one has codes, and floats only
 * of the vectors that no store has. Around the limit a space has both, so that it does not convert them back and forth.
 * What it has never affects a result.
 */
export class Vectors implements ImagePart {
  /** Where the vectors are that came with their memories. Without it, all floats stay in RAM. */
  stored: StoredVectors | undefined;
  /** Whether `stored` may be outdated or wrong, as on a thread. A recall then throws unless it reads the right vectors. */
  doubtsStored = false;
  /** A test can lower it while the space is empty. */
  exactMax = exactVectorsMax;
  readonly #idOf: (ordinal: number) => MemoryId;
  #dimension: number | undefined;
  #floats = new FloatVectors();
  #codes: VectorCodes | undefined;
  /** Per ordinal: 1 for a vector that its memory was stored without. */
  #isLate = new Uint8Array(0);

  constructor(idOf: (ordinal: number) => MemoryId) {
    this.#idOf = idOf;
  }

  /** Set by the first vector; undefined again after the last one is removed. */
  get dimension(): number | undefined {
    return this.#dimension;
  }

  get size(): number {
    return (this.#codes ?? this.#floats).size;
  }

  get bytes(): number {
    return this.#floats.bytes + (this.#codes?.bytes ?? 0) + this.#isLate.byteLength;
  }

  get #needsStore(): boolean {
    return this.#floats.size < this.size;
  }

  /** The codes, if the space is too large for `cosines`. */
  get codes(): VectorCodes | undefined {
    return this.size > this.exactMax ? this.#codes : undefined;
  }

  /** Whether a thread, which has the codes and the store but no floats in RAM, can answer most cues. */
  get suitThreads(): boolean {
    return this.codes !== undefined && this.#floats.size <= lateShareMax * this.size;
  }

  /** Throws EngramError `embedding_dimension_mismatch` if the vector has another dimension than the stored ones. */
  checkDimension(embedding: Float32Array): void {
    if (this.#dimension === undefined || this.#dimension === embedding.length) return;
    throw new EngramError(
      'embedding_dimension_mismatch',
      `embedding has ${embedding.length} dimensions; the vectors of this space have ${this.#dimension}`,
      {
        hint: 'Use the model of the stored vectors, or another space for the new one.',
        details: { expected: this.#dimension, given: embedding.length },
      },
    );
  }

  add(ordinal: number, embedding: Float32Array, isLate = false): void {
    this.checkDimension(embedding);
    this.#dimension = embedding.length;
    const vector = normalisedBriefly(embedding);
    const needsStore = this.#needsStore;
    if (isLate) (this.#isLate = grown(this.#isLate, ordinal + 1))[ordinal] = 1;
    if (isLate || !needsStore) this.#floats.add(ordinal, vector);
    this.#codes?.add(ordinal, vector, lotOf(this.#idOf(ordinal)));
    if (this.size <= this.exactMax || embedding.length < codedDimensionsMin) return;
    this.#codes ??= this.#encodeAll(embedding.length);
    if (!isLate && !needsStore && this.stored && this.size > 1.25 * this.exactMax) this.#dropStoredFloats();
  }

  has(ordinal: number): boolean {
    return this.#codes ? this.#codes.slotOf(ordinal) >= 0 : this.#floats.has(ordinal);
  }

  /** Does nothing for a memory without a vector. */
  remove(ordinal: number): void {
    if (!this.has(ordinal)) return;
    this.#floats.remove(ordinal);
    this.#codes?.remove(ordinal);
    if (ordinal < this.#isLate.length) this.#isLate[ordinal] = 0;
    if (this.size <= this.exactMax / 2 && !this.#needsStore) this.#codes = undefined;
    if (this.size === 0) this.#dimension = undefined;
  }

  /** Leaves the vectors that came with their memories. */
  removeLate(): void {
    for (let at = this.#isLate.indexOf(1); at >= 0; at = this.#isLate.indexOf(1, at + 1)) this.remove(at);
  }

  /** The exact cosine with a normalised cue. Undefined if the vector cannot be read. */
  cosine(ordinal: number, cue: Float32Array): number | undefined {
    const vector = this.#floats.of(ordinal) ?? this.#read(ordinal);
    return vector && dot(vector, 0, cue);
  }

  /**
   * The cosine between a normalised cue and each vector whose memory passes the filter, -1 to 1 up to rounding. The
   * memories are in no particular order. The next call overwrites the result.
   */
  cosines(cue: Float32Array, admits: Filter): Cosines {
    if (this.#needsStore) this.#readStoredFloats(this.#codes!);
    return this.#floats.cosines(cue, admits);
  }

  /** @param isForThreads Leaves out the floats. */
  writeTo(image: ImageWriter, isForThreads = false): void {
    image.addNumbers(this.#dimension ?? 0, this.#codes ? 1 : 0);
    image.addArrays(this.#isLate);
    (isForThreads ? noFloats : this.#floats).writeTo(image);
    this.#codes?.writeTo(image, isForThreads);
  }

  readFrom(image: ImageReader): void {
    const dimension = image.number();
    this.#dimension = dimension || undefined;
    this.#codes = image.number() === 1 ? new VectorCodes(dimension) : undefined;
    this.#isLate = image.array(this.#isLate);
    this.#floats.readFrom(image);
    this.#codes?.readFrom(image);
  }

  #read(ordinal: number): Float32Array | undefined {
    const embedding = this.stored?.(this.#idOf(ordinal));
    const vector = embedding && embedding.length === this.#dimension ? normalisedBriefly(embedding) : undefined;
    if (this.doubtsStored && !(vector && this.#codes?.isOf(ordinal, vector)))
      throw new RangeError('the store does not have the vector of the index');
    return vector;
  }

  #encodeAll(dimension: number): VectorCodes {
    const codes = new VectorCodes(dimension, { shared: isShared(this.#isLate) });
    for (const ordinal of this.#floats.ordinals())
      codes.add(ordinal, this.#floats.of(ordinal)!, lotOf(this.#idOf(ordinal)));
    return codes;
  }

  #dropStoredFloats(): void {
    const late = this.#floats.ordinals().filter((ordinal) => this.#isLate[ordinal] === 1);
    this.#floats = floatsOf(late, (ordinal) => this.#floats.of(ordinal));
  }

  /** For a space that has become small again. A recall must not change arrays of which an image may be being written. */
  #readStoredFloats(codes: VectorCodes): void {
    const ordinals = Array.from({ length: codes.size }, (_, slot) => codes.ordinalAt(slot));
    if (ordinals.every((ordinal) => this.#floats.has(ordinal) || this.#read(ordinal) === undefined)) return;
    this.#floats = floatsOf(ordinals, (ordinal) => this.#floats.of(ordinal) ?? this.#read(ordinal));
  }
}

const noFloats = new FloatVectors();

function floatsOf(ordinals: readonly number[], vectorOf: (ordinal: number) => Float32Array | undefined): FloatVectors {
  const floats = new FloatVectors();
  for (const ordinal of ordinals) {
    const vector = vectorOf(ordinal);
    if (vector) floats.add(ordinal, vector);
  }
  return floats;
}

/** FNV-1a, mixed so that ids which count up get unrelated lots. */
function lotOf(id: MemoryId): number {
  let hash = 0x811c_9dc5;
  for (let i = 0; i < id.length; i++) hash = Math.imul(hash ^ id.charCodeAt(i), 0x0100_0193);
  hash = Math.imul(hash ^ (hash >>> 16), 0x85eb_ca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2_ae35);
  return (hash >>> 16) % columnEnd;
}

export function normalised(embedding: Float32Array): Float32Array {
  return normalisedBriefly(embedding).slice();
}

let lastNormalised = new Float32Array(0);

/** The next call overwrites the result. The square of any 32-bit float fits into 64 bits, so no component is lost. */
function normalisedBriefly(embedding: Float32Array): Float32Array {
  if (lastNormalised.length !== embedding.length) lastNormalised = new Float32Array(embedding.length);
  const result = lastNormalised;
  const scale = 1 / Math.sqrt(dot(embedding, 0, embedding));
  for (let i = 0; i < embedding.length; i++) result[i] = embedding[i]! * scale;
  return result;
}
