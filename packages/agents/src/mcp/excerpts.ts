/** Which part of a long text a recall shows. */
import { setImmediate } from 'node:timers/promises';
import type { RecallAnswer } from '@engram/client';
import type * as Core from '@engram/memory/internal/core';
import type { Copy } from '../repeats/copies.js';
import { charactersShown } from './tool-results.js';

type Analyser = Pick<typeof Core, 'analyse'>;

/** Ends between words where it can. Three of them fit into what is shown. */
const passage = /[^]{1,400}\S{0,100}/g;
const passagesPerTurn = 64;

/**
 * Where the excerpt of each long memory begins, by id. Short memories cost nothing.
 *
 * @param explained Repeats the recall with `explain`. It is called only if a text has no word of the query itself,
 *   because then only the node knows which related word or other spelling matched.
 */
export async function excerptStarts(
  memories: readonly Copy[],
  query: string,
  core: Analyser,
  explained: () => Promise<RecallAnswer>,
): Promise<ReadonlyMap<string, number>> {
  const starts = new Map<string, number>();
  let terms: ReadonlySet<string> | undefined;
  let answer: RecallAnswer | undefined;
  for (const { id, content } of memories) {
    if (content.length <= charactersShown) continue;
    let start = await bestStart(content, (terms ??= new Set(core.analyse(query).terms)), core);
    if (start === undefined && query.trim() !== '') {
      answer ??= await explained();
      const words = answer.memories.find(({ memory }) => memory.id === id)?.matched?.words ?? [];
      start = await bestStart(content, new Set(words.flatMap(({ text }) => core.analyse(text).terms)), core);
    }
    starts.set(id, start ?? 0);
  }
  return starts;
}

/** The start of the three passages with the most terms. A term that is all over the text says little about the place. */
async function bestStart(content: string, terms: ReadonlySet<string>, core: Analyser): Promise<number | undefined> {
  if (terms.size === 0) return undefined;
  const passages: { readonly start: number; readonly end: number; readonly terms: ReadonlySet<string> }[] = [];
  for (const { 0: text, index: start } of content.matchAll(passage)) {
    const found = new Set(core.analyse(text).terms.filter((term) => terms.has(term)));
    passages.push({ start, end: start + text.length, terms: found });
    if (passages.length % passagesPerTurn === 0) await setImmediate();
  }
  const counts = new Map<string, number>();
  for (const each of passages) for (const term of each.terms) counts.set(term, (counts.get(term) ?? 0) + 1);
  let best: { readonly weight: number; readonly start: number } | undefined;
  for (const [at, middle] of passages.entries()) {
    if (middle.terms.size === 0) continue;
    const around = passages.slice(Math.max(0, at - 1), at + 2);
    const near = new Set(around.flatMap((each) => [...each.terms]));
    const weight = [...counts].reduce((sum, [term, count]) => sum + (near.has(term) ? 1 / count : 0), 0);
    if (weight > (best?.weight ?? 0))
      best = { weight, start: around.at(-1)!.end <= charactersShown ? 0 : around[0]!.start };
  }
  return best?.start;
}
