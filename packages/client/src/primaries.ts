/** The response header that names primaries: `FINGERPRINT HOST:PORT SPACE...`, joined by commas. */
export const primaryHeader = 'x-engram-primary';

/** Returns the fingerprint of the node at a URL. Sends no key. Rejects if there is no response. */
export type Probe = (url: string) => Promise<unknown>;

/** For how many spaces, and how many nodes, something is remembered. */
const entriesMax = 10_000;
/** A node is looked for after this many forwarded calls, so a short program opens no further connections. */
const probeAfter = 16;
/** The pause after a search that found nothing. */
const probeEveryMs = 30_000;
/** A URL that has been silent for this long is probed again, because another process may listen there by now. */
const trustedMs = 10_000;

interface Node {
  /** Where a probe has found it. */
  url?: string | undefined;
  trustedUntilMs: number;
  nextProbeMs: number;
  forwarded: number;
}

/**
 * Knows the URL of the primary of a space. A request that goes there is not forwarded, which halves the work of the cluster.
 *
 * Responses name the primaries. An address is used only after it has returned the fingerprint of that node, since it may lead
 * nowhere or to another cluster from here. No call waits for a probe.
 */
export class Primaries {
  readonly #urls: readonly string[];
  readonly #discover: boolean;
  readonly #probe: Probe;
  /** By fingerprint. */
  readonly #nodes = new Map<string, Node>();
  readonly #spaces = new Map<string, Node>();

  /** @param discover Whether addresses other than the given URLs may be used. */
  constructor(urls: readonly string[], discover: boolean, probe: Probe) {
    this.#urls = urls;
    this.#discover = discover;
    this.#probe = probe;
  }

  /** Undefined if the primary is not known, or cannot be reached. */
  urlOf(space: string | undefined): string | undefined {
    const node = this.#spaces.get(space!);
    return node !== undefined && node.trustedUntilMs > Date.now() ? node.url : undefined;
  }

  /** Records a successful response. */
  learn(from: string, header: string | null | undefined): void {
    const nowMs = Date.now();
    for (const node of this.#nodes.values()) if (node.url === from) node.trustedUntilMs = nowMs + trustedMs;
    for (const entry of header?.split(', ') ?? []) {
      const [fingerprint = '', address = '', ...spaces] = entry.split(' ');
      const node = this.#nodes.get(fingerprint) ?? { trustedUntilMs: 0, nextProbeMs: 0, forwarded: 0 };
      keep(this.#nodes, fingerprint, node);
      for (const space of spaces) keep(this.#spaces, space, node);
      if (node.url !== undefined && node.trustedUntilMs > nowMs) continue;
      node.forwarded += spaces.length;
      if (node.forwarded >= probeAfter && node.nextProbeMs <= nowMs) void this.#find(node, fingerprint, address);
    }
  }

  /** Stops using a URL until a probe succeeds again. */
  failed(url: string): void {
    for (const node of this.#nodes.values()) if (node.url === url) node.url = undefined;
  }

  async #find(node: Node, fingerprint: string, address: string): Promise<void> {
    node.url = undefined;
    node.forwarded = 0;
    node.nextProbeMs = Date.now() + probeEveryMs;
    const urls = this.#urls;
    // The scheme is never the server's choice.
    const scheme = urls.some((url) => /^https:/i.test(url)) ? 'https' : 'http';
    const advertised = this.#discover && /^[\w.:[\]-]+$/.test(address) ? [`${scheme}://${address}`] : [];
    for (const candidates of [urls.length > 1 ? urls : [], advertised]) {
      const url = await Promise.any(
        candidates.map(async (url) => ((await this.#probe(url)) === fingerprint ? url : Promise.reject(url))),
      ).catch(() => undefined);
      if (url === undefined) continue;
      node.url = url;
      node.trustedUntilMs = Date.now() + trustedMs;
      node.nextProbeMs = 0;
      return;
    }
  }
}

/** Sets an entry, and drops the oldest one of a full map. */
function keep(entries: Map<string, Node>, name: string, node: Node): void {
  entries.set(name, node);
  if (entries.size > entriesMax) entries.delete(entries.keys().next().value!);
}
