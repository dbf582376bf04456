/** Clients that store, forget and get the same few ids at once, for the check of linearizability. */
import type { HistoryRecorder, Request, Result } from '@engram/cluster/testing';
import type { Random } from '@engram/kernel';

/** A request about one memory. */
export type Move = { readonly space: string; readonly id: string } & (
  | { readonly call: 'store'; readonly content: string; readonly ack: 'quorum' | 'all' }
  | { readonly call: 'forget'; readonly ack: 'quorum' | 'all' }
  | { readonly call: 'get' }
) & { readonly consistency: 'linearizable' | 'primary' | 'any' };

/** Done, certainly not done, or unknown. */
export type Answer =
  { readonly kind: 'done'; readonly result: Result } | { readonly kind: 'refused' | 'unknown'; readonly code: string };

export interface ContestOptions {
  readonly history: HistoryRecorder;
  readonly spaces: readonly string[];
  readonly nowMs: () => number;
  readonly count?: (what: string) => void;
}

/** A new id is used this often. The last few stay in use for longer than a failover takes. */
const idEveryMs = 800;
const idsInUse = 5;

/** Chooses the requests of the clients, and records their answers. */
export class Contest {
  readonly #options: ContestOptions;
  /** The last store of each client whose outcome is unknown. */
  readonly #unanswered = new Map<string, Move>();
  #written = 0;

  constructor(options: ContestOptions) {
    this.#options = options;
  }

  /** Makes one request through a node. */
  async move(client: string, node: string, random: Random, send: (move: Move) => Promise<Answer>): Promise<void> {
    const { history, count = () => undefined } = this.#options;
    const move = this.#next(client, random);
    const end = history.begin(client, node, requestOf(move));
    const answer = await send(move);
    if (answer.kind === 'done') {
      // A linearizable read has no excuse.
      end.ok(move.consistency === 'linearizable' ? { ...answer.result, partial: false } : answer.result);
      count(move.call === 'get' ? `read ${move.consistency}` : 'acknowledged');
    } else if (move.call === 'get' && answer.code.endsWith('_not_found')) {
      end.ok({ value: null });
      count(`read ${move.consistency}`);
    } else {
      end[answer.kind === 'refused' ? 'fail' : 'info'](answer.code);
      count(`${answer.kind} ${answer.code}`);
      if (answer.kind === 'unknown' && move.call === 'store') this.#unanswered.set(client, move);
    }
  }

  #next(client: string, random: Random): Move {
    const { spaces, nowMs } = this.#options;
    const again = this.#unanswered.get(client);
    this.#unanswered.delete(client);
    if (again && random.chance(0.3)) return again;
    const age = random.below(idsInUse);
    const about = { space: random.pick(spaces), id: `id${Math.floor(nowMs() / idEveryMs) + idsInUse - age}` };
    const write = { ...about, ack: random.chance(0.1) ? 'all' : 'quorum', consistency: 'linearizable' } as const;
    const dice = random.float();
    if (dice < 0.25) return { ...write, call: 'store', content: `memory ${++this.#written} of ${client}` };
    if (dice < 0.35 && age > 1) return { ...write, call: 'forget' };
    return { ...about, call: 'get', consistency: dice < 0.75 ? 'linearizable' : dice < 0.92 ? 'primary' : 'any' };
  }
}

/** A default read that does not say that it may be stale is held to the same standard as a linearizable one. */
function requestOf(move: Move): Request {
  const key = `${move.space}/${move.id}`;
  switch (move.call) {
    case 'store':
      return { call: 'write', key, value: move.content };
    case 'forget':
      return { call: 'remove', key };
    case 'get':
      return { call: 'read', key, level: move.consistency === 'any' ? 'any' : 'primary' };
  }
}
