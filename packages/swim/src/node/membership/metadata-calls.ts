import type { NodeId } from '@engram/kernel';
import type { Member, StreamId, SwimCore, SwimEvent } from '../../core/index.js';
import type { CallDriver } from '../requests/call-driver.js';

export interface MetadataCallParts {
  readonly core: Pick<SwimCore, 'self' | 'options' | 'metadataOwnerOf'>;
  readonly calls: Pick<CallDriver, 'call' | 'handlers'>;
  readonly dispatch: (event: SwimEvent) => void;
}

const topic = '\0engram.metadata';
/** An answer begins with the generation and the version, each as a double. */
const headerBytes = 16;

/** Repeats a pull of metadata as a request if its stream ends without an answer, because only calls find a detour. */
export class MetadataCalls {
  readonly #parts: MetadataCallParts;
  readonly #pulls = new Map<StreamId, NodeId>();
  readonly #asked = new Set<NodeId>();

  constructor(parts: MetadataCallParts) {
    this.#parts = parts;
    parts.calls.handlers.add(() => encode(parts.core.self()), { topic });
  }

  /** Must be called for each stream that the membership core opens. */
  opened(stream: StreamId): void {
    const owner = this.#parts.core.metadataOwnerOf(stream);
    if (owner !== undefined) this.#pulls.set(stream, owner);
  }

  answered(stream: StreamId): void {
    this.#pulls.delete(stream);
  }

  ended(stream: StreamId): void {
    const owner = this.#pulls.get(stream);
    this.#pulls.delete(stream);
    if (owner !== undefined && !this.#asked.has(owner)) void this.#ask(owner);
  }

  async #ask(id: NodeId): Promise<void> {
    const { core, calls, dispatch } = this.#parts;
    const options = { topic, timeoutMs: core.options.streamTimeoutMs, signal: undefined, isRare: true };
    this.#asked.add(id);
    // The core pulls again until it has the value.
    const answer = await calls.call(id, new Uint8Array(0), options).catch(() => undefined);
    this.#asked.delete(id);
    if (!answer || answer.length < headerBytes || answer.length > headerBytes + core.options.metadataBytesMax) return;
    const header = new DataView(answer.buffer, answer.byteOffset, headerBytes);
    const generation = header.getFloat64(0);
    const version = header.getFloat64(8);
    if (!Number.isSafeInteger(version)) return;
    dispatch({
      kind: 'metadata-fetched',
      id,
      generation,
      version,
      bytes: new Uint8Array(answer.subarray(headerBytes)),
    });
  }
}

function encode({ generation, metadata }: Member): Uint8Array {
  const value = metadata.bytes ?? new Uint8Array(0);
  const answer = new Uint8Array(headerBytes + value.length);
  const header = new DataView(answer.buffer);
  header.setFloat64(0, generation);
  header.setFloat64(8, metadata.version);
  answer.set(value, headerBytes);
  return answer;
}
