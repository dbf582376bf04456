/** Shows why a memory was recalled. */
import type { ScoreParts } from '@engram/client';

/** What each part of a score means, in the words of the glossary. */
const meanings: Readonly<Record<keyof ScoreParts, string>> = {
  lexical: 'words in common',
  vector: 'a similar vector',
  neighbours: 'close in time to other matches',
  time: 'fits the date',
  recency: 'its date',
  reranker: 'a model read it as an answer',
};

/** A smaller share says nothing about why a memory was found. */
const shareMin = 0.03;

/** A bar as long as the score, divided into its parts, and the parts in words. */
export function Why({ score, parts }: { readonly score: number; readonly parts: ScoreParts }) {
  const shares = (Object.keys(meanings) as (keyof ScoreParts)[])
    .map((part) => ({ part, share: (parts[part] ?? 0) / score }))
    .filter(({ share }) => share >= shareMin)
    .sort((a, b) => b.share - a.share);
  return (
    <p class="why">
      <span class="bar" aria-hidden="true" title={`score ${score.toFixed(3)}`}>
        {shares.map(({ part }) => (
          <i key={part} class={part} style={{ width: `${parts[part]! * 100}%` }} />
        ))}
      </span>
      <span class="visually-hidden">Found because of </span>
      {shares.map(({ part, share }) => (
        <span key={part} class={`reason ${part}`}>
          {meanings[part]} {shares.length > 1 && <b>{Math.round(share * 100)} %</b>}
        </span>
      ))}
    </p>
  );
}
