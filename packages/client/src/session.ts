/** The header with session tokens. Responses to writes carry one, and later requests send it back. */
export const sessionHeader = 'x-engram-session';

/** A token names no more partitions. It states if there were more. */
const positionsMax = 64;
/** The version of the format, and the hash of the cluster id. */
const prefixBytes = 9;
const checksumBytes = 4;

type Position = readonly [partition: number, epoch: number, seq: number];

/**
 * The writes of this client, as one token. A read that sends it sees these writes on any node.
 *
 * Tokens are merged here, as `mergeSessions` of `@engram/rpc` does, so a write need not send earlier tokens for the server to merge.
 * Tokens in an unknown format are left to the server.
 */
export class Session {
  /** The first bytes of every token of this cluster, one character each. */
  #prefix: string | undefined;
  readonly #positions = new Map<number, Position>();
  #hasMore = false;
  #merged: string | undefined;
  #empty: string | undefined;
  #opaque: readonly string[] = [];

  /**
   * What the next request sends. Empty before the first write, and always with a node that runs alone. A store request sends a
   * token without positions, which only makes a node of another cluster refuse it.
   */
  header(isStore = false): string {
    if (this.#prefix === undefined) return this.#opaque.join();
    if (!isStore && this.#merged === undefined) {
      const positions = this.#trimmed();
      this.#merged = encode(this.#prefix, this.#hasMore, positions);
    }
    return [isStore ? this.#empty : this.#merged, ...this.#opaque].join();
  }

  /** @param sent The header of the request. The token of the response covers it. */
  record(token: string | null | undefined, sent: string): void {
    if (typeof token !== 'string') return;
    this.#opaque = this.#opaque.filter((known) => known !== token && !sent.split(',').includes(known));
    if (!this.#merge(token)) this.#opaque = [...this.#opaque, token];
  }

  /** Returns false for a token of another format or another cluster. */
  #merge(token: string): boolean {
    if (!/^([\w-]{4})*([\w-]{2,3})?$/.test(token)) return false;
    const bytes = atob(token.replaceAll('-', '+').replaceAll('_', '/'));
    const prefix = bytes.slice(0, prefixBytes);
    if (prefix[0] !== '\x01' || prefix !== (this.#prefix ?? prefix)) return false;
    let at = prefixBytes;
    const varint = (): number => {
      for (let value = 0, scale = 1; ; scale *= 128) {
        const byte = bytes.charCodeAt(at++);
        value += (byte & 127) * scale;
        if (!(byte & 128)) return value;
      }
    };
    const hasMore = varint() > 0;
    let partition = -1;
    const positions = Array.from(
      { length: Math.min(varint(), positionsMax) },
      (): Position => [(partition += varint() + 1), varint(), varint()],
    );
    if (at + checksumBytes !== bytes.length) return false;
    for (const position of positions) {
      const known = this.#positions.get(position[0]);
      if (known === undefined || (position[1] - known[1] || position[2] - known[2]) > 0)
        this.#positions.set(position[0], position);
    }
    if (this.#positions.size > 2 * positionsMax) this.#trimmed();
    this.#prefix = prefix;
    this.#hasMore ||= hasMore;
    this.#empty ??= encode(prefix, false, []);
    this.#merged = undefined;
    return true;
  }

  /** Keeps the lowest partitions, and returns their positions in order. */
  #trimmed(): readonly Position[] {
    const positions = [...this.#positions.values()].sort(([a], [b]) => a - b);
    this.#hasMore ||= positions.length > positionsMax;
    for (const [partition] of positions.splice(positionsMax)) this.#positions.delete(partition);
    return positions;
  }
}

function encode(prefix: string, hasMore: boolean, positions: readonly Position[]): string {
  const numbers = positions.flatMap(([partition, epoch, seq], at) => [
    partition - (positions[at - 1]?.[0] ?? -1) - 1,
    epoch,
    seq,
  ]);
  let bytes = prefix;
  for (let rest of [Number(hasMore), positions.length, ...numbers]) {
    for (; rest >= 128; rest = Math.floor(rest / 128)) bytes += String.fromCharCode(128 + (rest % 128));
    bytes += String.fromCharCode(rest);
  }
  // CRC-32, which browsers lack.
  let crc = -1;
  for (const byte of bytes) {
    crc ^= byte.charCodeAt(0);
    for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? 0xedb88320 : 0);
  }
  bytes += String.fromCharCode(...[0, 8, 16, 24].map((shift) => (~crc >>> shift) & 255));
  return btoa(bytes).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '');
}
