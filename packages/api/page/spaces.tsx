/** The spaces beside the memories, one page at a time. */
import type { SpaceList } from '@engram/client';
import { useState } from 'preact/hooks';
import { Button } from './common.js';
import { memory as node } from './node.js';
import { useLoaded, type Loaded } from './state.js';

const spacesPerPage = 100;

export interface SpacePages extends Loaded<SpaceList> {
  /** Undefined on the first page. */
  readonly toPrevious: (() => void) | undefined;
  /** Undefined on the last page. */
  readonly toNext: (() => void) | undefined;
}

export function useSpacePages(): SpacePages {
  /** Behind which name each page up to the current one begins, except for the first. */
  const [starts, setStarts] = useState<readonly string[]>([]);
  const after = starts.at(-1);
  const loaded = useLoaded(
    (signal) => node.spaces({ limit: spacesPerPage, ...(after !== undefined && { after }), signal }),
    [after],
    10_000,
  );
  const next = loaded.answer?.next;
  return {
    ...loaded,
    toPrevious: after === undefined ? undefined : () => setStarts(starts.slice(0, -1)),
    // The answer is that of the page before until the current one has arrived.
    toNext: next === undefined ? undefined : () => setStarts(next > (after ?? '') ? [...starts, next] : starts),
  };
}

export function Spaces({
  pages: { answer, toPrevious, toNext },
  chosen,
  onChoose,
}: {
  readonly pages: SpacePages;
  readonly chosen: string;
  readonly onChoose: (space: string) => void;
}) {
  const spaces = answer?.spaces ?? [];
  const isPaged = toPrevious !== undefined || toNext !== undefined;
  const all = isPaged ? undefined : spaces.reduce((sum, { memories }) => sum + memories, 0);
  const entries = [{ space: '*', memories: all }, ...spaces.filter(({ memories }) => memories > 0)];
  return (
    <nav class="spaces" aria-label="Spaces">
      <h2>Spaces</h2>
      <ul>
        {toPrevious && <Turn label="← Previous spaces" onClick={toPrevious} />}
        {entries.map(({ space, memories }) => (
          <li key={space}>
            <Button aria-pressed={space === chosen} onClick={() => onChoose(space)}>
              <span>{space === '*' ? 'All' : space}</span>
              <span class="count">{memories?.toLocaleString('en')}</span>
            </Button>
          </li>
        ))}
        {toNext && <Turn label="Next spaces →" onClick={toNext} />}
      </ul>
    </nav>
  );
}

function Turn({ label, onClick }: { readonly label: string; readonly onClick: () => void }) {
  return (
    <li>
      <Button onClick={onClick}>{label}</Button>
    </li>
  );
}
