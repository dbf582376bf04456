import { table } from '../locomo/report.js';
import type { Peers } from './peers.js';
import { scoreSet, type System } from './score.js';
import type { RetrievalSet } from './sets.js';

/** Means over questions, or over sets. */
export interface Figures {
  /** Of Engram. */
  readonly ndcgAt10: number;
  readonly recallAt10: number;
  /** nDCG@10 by the name of the peer. */
  readonly peers: Readonly<Record<string, number>>;
  /** With Engram's nDCG@10 minus the peer's. Absent without peers. */
  readonly bestPeer?: { readonly name: string; readonly difference: number };
}

export interface Report {
  readonly sets: readonly (Figures & { readonly name: string; readonly questions: number })[];
  /** Every set has the same weight. */
  readonly mean: Figures;
  readonly leftOut: Peers['leftOut'];
}

export async function reportOn(
  sets: readonly RetrievalSet[],
  engram: System,
  { peers, leftOut }: Peers,
  progress: (set: string) => void = () => undefined,
): Promise<Report> {
  const rows: Report['sets'][number][] = [];
  for (const set of sets) {
    progress(set.name);
    const ours = await scoreSet(set, engram).catch((cause: Error) => {
      throw new Error(`${set.name}: ${cause.message}`, { cause });
    });
    const theirs: Record<string, number> = {};
    for (const peer of peers) theirs[peer.name] = meanOf(await scoreSet(set, peer), ({ ndcgAt10 }) => ndcgAt10);
    rows.push({ name: set.name, questions: set.questions.length, ...figuresOf(ours, theirs) });
  }
  const means = Object.fromEntries(peers.map(({ name }) => [name, meanOf(rows, (row) => row.peers[name]!)]));
  return { sets: rows, mean: figuresOf(rows, means), leftOut };
}

function figuresOf(ours: readonly Pick<Figures, 'ndcgAt10' | 'recallAt10'>[], peers: Figures['peers']): Figures {
  const ndcgAt10 = meanOf(ours, (score) => score.ndcgAt10);
  const [best] = Object.entries(peers).sort(([, a], [, b]) => b - a);
  return {
    ndcgAt10,
    recallAt10: meanOf(ours, (score) => score.recallAt10),
    peers,
    ...(best !== undefined && { bestPeer: { name: best[0], difference: ndcgAt10 - best[1] } }),
  };
}

function meanOf<Item>(items: readonly Item[], of: (item: Item) => number): number {
  return items.reduce((sum, item) => sum + of(item), 0) / items.length;
}

export function render({ sets, mean, leftOut }: Report): string {
  const names = Object.keys(mean.peers);
  const cells = ({ ndcgAt10, recallAt10, peers, bestPeer }: Figures): string[] => [
    ...[ndcgAt10, ...names.map((name) => peers[name]!)].map((value) => value.toFixed(3)),
    ...(bestPeer === undefined
      ? []
      : [bestPeer.name, `${bestPeer.difference < 0 ? '' : '+'}${bestPeer.difference.toFixed(3)}`]),
    recallAt10.toFixed(3),
  ];
  return [
    ...table(
      [
        'nDCG@10',
        'questions',
        'Engram',
        ...names,
        ...(names.length === 0 ? [] : ['best peer', 'difference']),
        "Engram's recall@10",
      ],
      [...sets.map((set) => [set.name, `${set.questions}`, ...cells(set)]), ['mean', '', ...cells(mean)]],
    ),
    ...leftOut.map(({ name, reason }) => `${name} is left out: ${reason}`),
  ].join('\n');
}
