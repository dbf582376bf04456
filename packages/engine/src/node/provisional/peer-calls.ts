import { RequestStreams, type ClusterDriver } from '@engram/cluster/internal/node';
import type { Clock, NodeId } from '@engram/kernel';

export type PeerAnswer = { readonly kind: 'answered'; readonly json: unknown } | { readonly kind: 'silent' };

const timeoutMs = 2_000;

/** Calls with JSON that nodes make to each other for themselves, over their authenticated streams. */
export class PeerCalls {
  readonly #driver: Pick<ClusterDriver, 'answerCall' | 'card'>;
  readonly #streams: RequestStreams;

  constructor(driver: Pick<ClusterDriver, 'answerCall' | 'card' | 'links'>, clock: Clock) {
    this.#driver = driver;
    this.#streams = new RequestStreams({ dialer: driver.links.dialer, connectTimeoutMs: 500, idleMs: 10_000, clock });
  }

  answer(method: string, answer: (json: unknown, from: NodeId) => unknown): void {
    this.#driver.answerCall(method, async (_, request, call) => {
      try {
        const json = await answer(JSON.parse(request.toString()), call.getPeer() as NodeId);
        return { outcome: 'answered', response: Buffer.from(JSON.stringify(json)), metadata: undefined };
      } catch (error) {
        return { outcome: 'failed', error, context: { node: this.#driver.card.id } };
      }
    });
  }

  /** Never rejects. */
  async ask(peer: NodeId, method: string, json: string): Promise<PeerAnswer> {
    try {
      const request = Buffer.from(json);
      const outcome = await this.#streams.to(peer)?.call({ method, request, metadata: new Map(), timeoutMs });
      if (outcome?.kind === 'answered')
        return { kind: 'answered', json: JSON.parse(Buffer.from(outcome.response).toString()) };
      return { kind: 'silent' };
    } catch {
      return { kind: 'silent' };
    }
  }

  close(): Promise<void> {
    return this.#streams.close(0);
  }
}
