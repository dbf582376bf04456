/**
 * Finds the members that run af5a3e8. They take part in SWIM and publish the same metadata as nodes of 38f1757c, with
 * the same version, so each member of that version is asked for a gRPC service that only af5a3e8 has.
 */
import { connect } from 'node:http2';
import { setTimeout as pause } from 'node:timers/promises';
import { peerHeaders, peerProtocolVersion } from '@engram/peers/internal/node';
import type { MemberView } from './member-view.js';

/** Status codes of gRPC. */
const status = { INVALID_ARGUMENT: 3, UNAVAILABLE: 14 };
const ambiguousVersion = '0.1.0';
const probeMs = 5_000;
const retryMs = 1_000;
const attemptsMax = 10;

interface Probed {
  readonly epoch: number;
  readonly stop: AbortController;
  isIncompatible: boolean;
}

export class IncompatibleNodes {
  readonly #probed = new Map<string, Probed>();
  readonly #onFound: (node: MemberView) => void;
  #isClosed = false;

  /** @param onFound Called once for each run of such a node. */
  constructor(onFound: (node: MemberView) => void) {
    this.#onFound = onFound;
  }

  has(id: string): boolean {
    return this.#probed.get(id)?.isIncompatible === true;
  }

  /** Must be called with every change of a member. */
  observe(node: MemberView): void {
    const { id, epoch, state, services, self } = node;
    const runs = state === 'alive' || state === 'suspect';
    const known = this.#probed.get(id);
    if (runs && known?.epoch === epoch) return;
    known?.stop.abort();
    this.#probed.delete(id);
    if (!runs || self || this.#isClosed || services?.version !== ambiguousVersion) return;
    const probed = { epoch, stop: new AbortController(), isIncompatible: false };
    this.#probed.set(id, probed);
    void this.#probe(node, services.grpc, probed);
  }

  close(): void {
    this.#isClosed = true;
    for (const { stop } of this.#probed.values()) stop.abort();
  }

  async #probe(node: MemberView, address: string, probed: Probed): Promise<void> {
    const { signal } = probed.stop;
    for (let attempt = 1; attempt <= attemptsMax && !signal.aborted; attempt++) {
      const code = await callRegister(address, signal).catch(() => undefined);
      if (code !== undefined) {
        // af5a3e8 refuses the protocol version, or says that it belongs to no cluster yet.
        probed.isIncompatible = !signal.aborted && (code === status.INVALID_ARGUMENT || code === status.UNAVAILABLE);
        if (probed.isIncompatible) this.#onFound(node);
        return;
      }
      await pause(retryMs * attempt, undefined, { signal, ref: false }).catch(() => undefined);
    }
  }
}

/** Resolves with the gRPC status of the response, or with undefined if there is none. */
function callRegister(address: string, signal: AbortSignal): Promise<number | undefined> {
  return new Promise((resolve) => {
    const session = connect(`http://${address}`);
    const end = (code?: number): void => {
      clearTimeout(deadline);
      session.destroy();
      resolve(code);
    };
    const deadline = setTimeout(end, probeMs);
    session.on('error', () => end());
    session
      .request(
        {
          ':method': 'POST',
          ':path': '/engram.v1.Register/Exchange',
          'content-type': 'application/grpc',
          te: 'trailers',
          [peerHeaders.protocol]: String(peerProtocolVersion),
        },
        { signal },
      )
      .on('response', ({ 'grpc-status': code }) => end(code === undefined ? undefined : Number(code)))
      .on('error', () => end())
      .on('close', () => end());
  });
}
