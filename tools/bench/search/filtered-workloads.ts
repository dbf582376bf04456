import type { BenchContext } from '../bench-context.js';
import { keywordsOf } from '../corpus.js';
import { dot, Embeddings, vectorJson } from './embeddings.js';
import { LIMIT, ownerSizes, type Owner, type Query, type SearchKind } from './search-system.js';
import type { Workload } from './searchers.js';

const QUERIES = 1_000;
const CHECKED = 30;

/** The same memories and cues, without a filter and with one for each kind of owner. */
export function filteredWorkloads(
  { corpus, sizes: { memories } }: BenchContext,
  kind: SearchKind,
): { readonly unfiltered: Workload; readonly byOwner: readonly (readonly [Owner, Workload])[] } {
  const embeddings = kind === 'vectors' ? new Embeddings(memories, QUERIES) : undefined;
  const cues = Array.from({ length: QUERIES }, (_, at) => corpus.cue(at));
  const countOf = (owner?: Owner): number => (owner ? Math.ceil(memories / ownerSizes[owner]) : 1);

  /** The memory that a cue of text is from, or the nearest vectors of its owner. */
  const wantedBy = (at: number, owners: number): readonly number[] => {
    if (embeddings === undefined) return [cues[at]!.memory];
    const near: (readonly [id: number, cosine: number])[] = [];
    for (let id = cues[at]!.memory % owners; id < memories; id += owners)
      near.push([id, dot(embeddings.memory(id), embeddings.cues[at]!)]);
    return near
      .sort((a, b) => b[1] - a[1])
      .slice(0, LIMIT)
      .map(([id]) => id);
  };

  const workloadOf = (owner?: Owner): Workload => {
    const queries = cues.map(
      ({ text, memory }, at): Query => ({
        ...(embeddings ? { vector: embeddings.cues[at]! } : { words: keywordsOf(text) }),
        ...(owner && { only: [owner, memory % countOf(owner)] }),
      }),
    );
    return {
      kind,
      queries,
      row: (id) => ({
        id,
        content: corpus.memory(id).content,
        owners: { user: id % countOf('user'), team: id % countOf('team') },
        ...(embeddings && { vector: vectorJson(embeddings.memory(id)) }),
      }),
      async quality(server, settings) {
        const found: boolean[] = [];
        for (let at = 0; at < CHECKED; at++) {
          const hits = await server.search(queries[at]!, settings);
          found.push(...wantedBy(at, countOf(owner)).map((id) => hits.includes(corpus.memory(id).content)));
        }
        return found.filter(Boolean).length / found.length;
      },
    };
  };
  return { unfiltered: workloadOf(), byOwner: (['user', 'team'] as const).map((owner) => [owner, workloadOf(owner)]) };
}
