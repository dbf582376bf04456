/** How the time and the RAM of a search grow with the memories. */
import type { BenchContext } from '../bench-context.js';
import type { Rows } from '../figure.js';
import { ratioOf } from '../rounds.js';
import type { SearchKind } from '../search/search-system.js';
import { startEngram, workloadOf } from '../search/searchers.js';
import { searcherOf, searchInTurns, type Searcher } from './search.js';

export async function compareSizes(small: BenchContext, large: BenchContext, kind: SearchKind): Promise<Rows> {
  const searchers: Searcher[] = [];
  for (const world of [large, small]) {
    const workload = workloadOf(world, kind);
    searchers.push(
      await searcherOf(world, `Engram, ${kind}, ${world.sizes.memories}`, await startEngram(world, workload), workload),
    );
  }
  await searchInTurns(small, searchers);
  const [many, few] = searchers as [Searcher, Searcher];
  await Promise.all(searchers.map(({ server }) => server.stop()));

  const { memories } = large.sizes;
  const what = `${kind}, ${memories} ÷ ${small.sizes.memories}`;
  const linear = { atMost: memories / small.sizes.memories };
  const meanMs = ({ series }: Searcher): number[] => series[0]!.perSecond.map((rate) => 1_000 / rate);
  return {
    bars: searchers.flatMap(({ series }) => series.map((one) => one.bar())),
    findings: [
      ratioOf(`${what}: time of a recall`, meanMs(many), meanMs(few), 'ms', linear),
      ratioOf(`${what}: RAM (PSS)`, many.megabytes, few.megabytes, 'MB', linear),
      {
        label: `${kind}, ${memories}: recall@10`,
        value: many.quality,
        unit: '',
        ...(kind === 'vectors' && { aim: { atLeast: 0.98 } }),
      },
    ],
  };
}
