/** Asks the other nodes for their reports, when an account is wanted. A cluster that nobody asks sends nothing. */
import { nowMs, type Clock, type NodeId } from '@engram/kernel';
import { within } from '@engram/kernel/internal/node';
import type { NodeReport } from '../../core/account/facts.js';
import type { PeerRequests } from '../requests/index.js';
import { decodeReport } from './node-report.js';

/** `unreported`: the node responds, but its release has no such report, or it is too busy. */
export type PeerAnswer = NodeReport | 'unreported' | 'silent';

export const reportMethod = 'ReportService';
/** A node that is silent for this long would lose its lease too. */
export const answerMs = 2_000;
/** A report is used again for this long, which bounds the calls to each node. */
const reusedMs = 250;
/** A silent node is not waited for again within this time, so that it does not delay every account. */
const silenceLastsMs = 1_000;

interface Answered {
  readonly answer: PeerAnswer;
  readonly atMs: number;
}

export class PeerReports {
  readonly #requests: Pick<PeerRequests, 'probe'>;
  readonly #clock: Clock;
  readonly #answered = new Map<NodeId, Answered>();
  readonly #pending = new Map<NodeId, Promise<void>>();

  constructor(requests: Pick<PeerRequests, 'probe'>, clock: Clock) {
    this.#requests = requests;
    this.#clock = clock;
  }

  /** A node whose call is still under way after `waitMs` has no entry. */
  async of(nodes: readonly NodeId[], waitMs: number): Promise<ReadonlyMap<NodeId, PeerAnswer>> {
    const beganMs = nowMs(this.#clock);
    const isRecent = ({ answer, atMs }: Answered): boolean =>
      beganMs - atMs < (answer === 'silent' ? silenceLastsMs : reusedMs);
    for (const [node, answered] of this.#answered) if (!isRecent(answered)) this.#answered.delete(node);
    const answers = new Map<NodeId, PeerAnswer>();
    const asking = nodes.map(async (node) => {
      if (!this.#answered.has(node)) await this.#pending.getOrInsertComputed(node, () => this.#ask(node));
      answers.set(node, this.#answered.get(node)?.answer ?? 'silent');
    });
    await within(waitMs, Promise.all(asking), this.#clock);
    return answers;
  }

  async #ask(node: NodeId): Promise<void> {
    const answer = await this.#call(node);
    this.#answered.set(node, { answer, atMs: nowMs(this.#clock) });
    this.#pending.delete(node);
  }

  async #call(node: NodeId): Promise<PeerAnswer> {
    const endsAtMs = nowMs(this.#clock) + answerMs;
    let outcome = await this.#requests.probe(node, reportMethod, answerMs);
    // A forwarded call is also sent a second time if its connection breaks.
    const leftMs = endsAtMs - nowMs(this.#clock);
    if (outcome?.kind === 'disconnected' && leftMs > 0)
      outcome = await this.#requests.probe(node, reportMethod, leftMs);
    // An answer that has waited through a pause of this process is no news.
    if (nowMs(this.#clock) > endsAtMs + answerMs) return this.#call(node);
    if (outcome?.kind === 'answered') return decodeReport(outcome.response) ?? 'unreported';
    return outcome?.kind === 'refused' ? 'unreported' : 'silent';
  }
}
